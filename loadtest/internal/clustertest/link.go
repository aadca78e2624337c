package clustertest

import (
	"slices"
	"strings"

	"apiproxy.internal/shared/status"
)

// LinkAdvice returns the advice about connections to NATS, each as its kind and its subjects.
func LinkAdvice(doc status.Document) (found []string) {
	kinds := []string{"secure_link_off", "secure_routes_off", "node_unencrypted", "node_previous_secret"}
	for _, a := range doc.Advice {
		if slices.Contains(kinds, a.Kind) {
			found = append(found, strings.Join(slices.Concat([]string{a.Kind}, a.Subjects), " "))
		}
	}
	return found
}
