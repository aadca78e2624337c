package controller

import (
	"os"
	"strings"
	"testing"

	"apiproxy.internal/controlplane/internal/events"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
)

func TestPageNamesOutdatedPlans(t *testing.T) {
	old, _ := os.ReadFile("../../shared/config/testdata/plans-8555a26.yaml")
	p := newPage(events.New(0))
	for i, text := range []string{string(old), config.BuiltInPlans} {
		doc, _, err := config.Parse([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		p.configure(doc)
		var html strings.Builder
		err = p.Render(&html, status.Document{}, "", "")
		shown := strings.Contains(html.String(), "zerion-developer</span>") && strings.Contains(html.String(), "<code>apiproxy config adopt</code>")
		if err != nil || shown != (i == 0) {
			t.Errorf("document %d: shown %v, %v", i, shown, err)
		}
	}
}
