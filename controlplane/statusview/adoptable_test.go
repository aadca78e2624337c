package statusview

import (
	"os"
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
)

func TestPageSaysWhatToAdopt(t *testing.T) {
	text, _ := os.ReadFile("../../shared/config/testdata/plans-8555a26.yaml")
	oldPlans, _, err := config.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	oldProviders, _ := config.Default().WithBuiltInsFor(config.SchemaPlans)
	for doc, wanted := range map[*config.Document][]string{
		config.Default():              nil,
		oldPlans:                      {"zerion-developer</span>", "<code>apiproxy config adopt</code>"},
		oldProviders:                  {"Newer version of a preset", "<code>apiproxy config adopt</code>"},
		oldProviders.WithPresets(nil): {"Preset not recorded", "<code>apiproxy config adopt zerion preset=zerion</code>"},
	} {
		var html strings.Builder
		err := Render(&html, Page{Status: status.Document{Adoptable: status.AdoptableIn(doc)}})
		if err != nil || strings.Contains(html.String(), "config adopt") != (wanted != nil) {
			t.Errorf("want %q: %v", wanted, err)
		}
		for _, want := range wanted {
			if !strings.Contains(html.String(), want) {
				t.Errorf("the page lacks %q", want)
			}
		}
	}
}
