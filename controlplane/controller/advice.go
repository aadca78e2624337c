package controller

import (
	"slices"

	"apiproxy.internal/controlplane/internal/leader"
	"apiproxy.internal/shared/status"
)

// completeAdvice adjusts the leader's advice to the setup of the controllers, which the leader
// does not know.
func completeAdvice(doc *status.Document) {
	if len(doc.Controllers) > 1 { // Another controller takes over, so no node depends on its slot for long.
		doc.Advice = slices.DeleteFunc(doc.Advice, func(p status.Problem) bool { return p.Kind == leader.TooFewSlots })
	}
}
