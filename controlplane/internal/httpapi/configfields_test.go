package httpapi

import (
	"encoding/json"
	"fmt"
	"testing"

	"apiproxy.internal/shared/config"
)

func TestConfigSchemaExplainsFieldsAndListsPresets(t *testing.T) {
	var schema struct {
		Types map[string]struct {
			Properties map[string]struct {
				Description string
				Examples    []any
			}
		} `json:"$defs"`
	}
	err := json.Unmarshal(ConfigSchema(), &schema)
	if err != nil {
		t.Fatal(err)
	}
	for name, object := range schema.Types {
		for field, property := range object.Properties {
			if property.Description == "" {
				t.Errorf("%s.%s has no description; add it to docs/reference/configuration.md, and run make docs", name, field)
			}
		}
	}
	presets := schema.Types["ConfigProvider"].Properties["preset"].Examples
	if fmt.Sprint(presets) != fmt.Sprint(config.Catalog()) {
		t.Errorf("the schema lists the presets %v, want %v", presets, config.Catalog())
	}
}
