package httpapi

import (
	"encoding/json"
	"fmt"
	"reflect"

	"github.com/danielgtaylor/huma/v2"

	"apiproxy.internal/shared/config"
)

const variable = "Variable"

// ConfigSchema is the JSON Schema (2020-12) of a configuration, for editors. It is made
// from the fields that the parser reads, like the description of the API.
func ConfigSchema() []byte {
	const prefix = "#/$defs/"
	schemas := huma.NewMapRegistry(prefix, schemaName)
	aliasConfig(schemas)
	root := schemas.Schema(reflect.TypeFor[config.Document](), true, "Document")
	for name, schema := range schemas.Map() {
		complete(schema, schemas.TypeFromRef(prefix+name))
		for field, property := range schema.Properties {
			schema.Properties[field] = orVariable(orNull(property))
		}
	}
	describeFields(schemas, prefix)
	schemas.SchemaFromRef(root.Ref).Extensions = map[string]any{"patternProperties": map[string]bool{`^(x-|\$schema$)`: true}}
	schemas.Map()[variable] = &huma.Schema{
		Type: huma.TypeString, Pattern: `\$\{[A-Za-z_]`,
		Description: "In a file: the value of an environment variable, ${NAME} or ${NAME:-default}.",
	}
	text, err := json.MarshalIndent(map[string]any{
		"$schema": "https://json-schema.org/draft/2020-12/schema",
		"title":   "Configuration of API Proxy",
		"$ref":    root.Ref,
		"$defs":   schemas.Map(),
	}, "", "  ")
	if err != nil {
		panic(fmt.Errorf("httpapi: the schema of a configuration cannot be written: %w", err)) // every test sees it
	}
	return append(text, '\n')
}

// orNull lets an object be null, which in a configuration means that it is not given,
// and likewise those in a table.
func orNull(schema *huma.Schema) *huma.Schema {
	if values, ok := schema.AdditionalProperties.(*huma.Schema); ok {
		schema.AdditionalProperties = orNull(values)
	}
	if schema.Ref == "" {
		return schema
	}
	return &huma.Schema{AnyOf: []*huma.Schema{schema, {Type: "null"}}}
}

// orVariable lets a variable stand for a number, a time or a word of a list; text may be
// one anyway.
func orVariable(schema *huma.Schema) *huma.Schema {
	plainText := schema.Type == huma.TypeString && schema.Pattern == "" && schema.Enum == nil
	if plainText || schema.AnyOf != nil || schema.Type == huma.TypeObject || schema.Type == huma.TypeArray {
		return schema
	}
	return &huma.Schema{AnyOf: []*huma.Schema{schema, {Ref: "#/$defs/" + variable}}}
}
