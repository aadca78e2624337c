package controller

import (
	"testing"

	"apiproxy.internal/controlplane/internal/leader"
	"apiproxy.internal/shared/status"
)

// Two controllers are what remains of three while one of them restarts.
func TestSlotAdviceIsOnlyForASingleController(t *testing.T) {
	for controllers, want := range []int{1, 1, 0, 0} {
		doc := status.Document{
			Controllers: make([]status.Controller, controllers),
			Advice:      []status.Problem{status.NewAdvice(leader.TooFewSlots, "global")},
		}
		completeAdvice(&doc)
		if len(doc.Advice) != want {
			t.Errorf("%d listed controllers: %+v, want %d entries", controllers, doc.Advice, want)
		}
	}
}
