package apply

import (
	"testing"

	"apiproxy.internal/shared/config"
)

func TestAfterReloadOfAFileThatNeedsNewVariables(t *testing.T) {
	published, _, err := config.Parse([]byte("providers: {added: {upstream: 'https://example.org'}}"))
	if err != nil {
		t.Fatal(err)
	}
	doc, err := afterReload(published, input{
		"file":           "providers: {g: {preset: '${G_PLAN}'}}",
		"old-controller": `old []`,
		"new-controller": `new ["G_PLAN=coingecko-demo"]`,
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(doc.Providers) != 2 || doc.PresetOf("g") != "coingecko-demo" {
		t.Errorf("want the file's provider beside the added one: %s", doc.JSON())
	}
}
