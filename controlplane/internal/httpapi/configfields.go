package httpapi

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"apiproxy.internal/shared/config"
)

// configFields has a description for each "Type.field". "make docs" generates it from
// docs/reference/configuration.md.
//
//go:embed configfields.json
var configFields []byte

// describeFields adds what an editor shows: the meaning of each field, and the names of the presets.
func describeFields(schemas huma.Registry, prefix string) {
	var descriptions map[string]string
	err := json.Unmarshal(configFields, &descriptions)
	if err != nil {
		panic(fmt.Errorf("httpapi: configfields.json: %w", err)) // Every test of the schema sees it.
	}
	for name, schema := range schemas.Map() {
		t := schemas.TypeFromRef(prefix + name)
		typeName := strings.TrimSuffix(t.Name(), "Text") // AuthText is how an Auth is written.
		for field, property := range schema.Properties {
			property.Description = strings.TrimSpace(descriptions[typeName+"."+field] + "\n" + property.Description)
		}
		if t == reflect.TypeFor[config.Provider]() {
			// Editors offer examples as completions. Unlike an enum, they leave variables valid.
			preset := schema.Properties["preset"]
			for _, name := range config.Catalog() {
				preset.Examples = append(preset.Examples, name)
			}
		}
	}
}
