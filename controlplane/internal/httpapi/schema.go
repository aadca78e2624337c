package httpapi

import (
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"apiproxy.internal/shared/config"
)

// How the values of a configuration are written, which their Go types do not show.

type rateText struct{}

// Schema implements huma.SchemaProvider.
func (rateText) Schema(huma.Registry) *huma.Schema {
	zero, most := 0.0, 1e9
	return &huma.Schema{
		Description: `Requests per second, or text such as "5/m" or "100/h"; at most 6 decimals.`,
		OneOf:       []*huma.Schema{{Type: huma.TypeNumber, Minimum: &zero, Maximum: &most}, {Type: huma.TypeString, Pattern: `^[0-9.eE+]+/[smhd]$`}},
		Examples:    []any{300, "5/m"},
	}
}

type durationText struct{}

// Schema implements huma.SchemaProvider.
func (durationText) Schema(huma.Registry) *huma.Schema {
	return &huma.Schema{
		Type: huma.TypeString, Pattern: `^\+?([0-9.]+(ns|us|µs|μs|ms|s|m|h))+$`,
		Description: "A duration, such as 100ms, 5s or 10m.", Examples: []any{"5s"},
	}
}

type sizeText struct{}

// Schema implements huma.SchemaProvider.
func (sizeText) Schema(huma.Registry) *huma.Schema {
	zero := 0.0
	return &huma.Schema{
		Description: "A number of bytes, or a string with the suffix KiB, MiB, GiB, TiB, KB, MB, GB or TB.",
		OneOf:       []*huma.Schema{{Type: huma.TypeInteger, Minimum: &zero}, {Type: huma.TypeString, Pattern: `^[0-9]+([KMGT]i?)?B$`}},
		Examples:    []any{"10MiB"},
	}
}

type unitsText struct{}

// Schema implements huma.SchemaProvider.
func (unitsText) Schema(huma.Registry) *huma.Schema {
	zero := 0.0
	return &huma.Schema{
		Description: "An amount in the plan's unit: a number with at most 3 decimals, or a string with the suffix k, M or G.",
		OneOf:       []*huma.Schema{{Type: huma.TypeNumber, Minimum: &zero}, {Type: huma.TypeString, Pattern: `^[0-9.]+[kMG]$`}},
		Examples:    []any{26, "30M"},
	}
}

type moneyText struct{}

func (moneyText) Schema(huma.Registry) *huma.Schema {
	least, most := 0.0, 1e9
	return &huma.Schema{Description: "An amount of money, at most 9 decimals.", Type: huma.TypeNumber, Minimum: &least, Maximum: &most, Examples: []any{0.45}}
}

type percentText struct{}

// Schema implements huma.SchemaProvider.
func (percentText) Schema(huma.Registry) *huma.Schema {
	return &huma.Schema{Type: huma.TypeString, Pattern: `^[0-9]+%$`, Examples: []any{"80%"}}
}

type perText struct{}

// Schema implements huma.SchemaProvider.
func (perText) Schema(huma.Registry) *huma.Schema {
	return &huma.Schema{Type: huma.TypeString, Description: "A duration of at least 1s, or minute, hour, day, week or month.", Examples: []any{"10s", "month"}}
}

type clockText struct{}

// Schema implements huma.SchemaProvider.
func (clockText) Schema(huma.Registry) *huma.Schema {
	return &huma.Schema{Type: huma.TypeString, Description: "A time of day. Weekly windows also accept a weekday, with or without a time.", Examples: []any{"06:30", "sunday 06:30"}}
}

type wordsText struct{}

// Schema implements huma.SchemaProvider.
func (wordsText) Schema(huma.Registry) *huma.Schema {
	word := []*huma.Schema{{Type: huma.TypeString}, {Type: huma.TypeNumber}, {Type: huma.TypeBoolean}}
	return &huma.Schema{
		Description: "A string, number or boolean, or a list of these.",
		AnyOf:       append(word, &huma.Schema{Type: huma.TypeArray, Items: &huma.Schema{AnyOf: word}}),
	}
}

func aliasConfig(schemas huma.Registry) {
	schemas.RegisterTypeAlias(reflect.TypeFor[config.Rate](), reflect.TypeFor[rateText]())
	schemas.RegisterTypeAlias(reflect.TypeFor[config.Duration](), reflect.TypeFor[durationText]())
	schemas.RegisterTypeAlias(reflect.TypeFor[config.ByteSize](), reflect.TypeFor[sizeText]())
	schemas.RegisterTypeAlias(reflect.TypeFor[config.Auth](), reflect.TypeFor[config.AuthText]())
	schemas.RegisterTypeAlias(reflect.TypeFor[config.Key](), reflect.TypeFor[config.KeyText]())
	schemas.RegisterTypeAlias(reflect.TypeFor[config.Token](), reflect.TypeFor[config.TokenText]())
	schemas.RegisterTypeAlias(reflect.TypeFor[config.Webhook](), reflect.TypeFor[config.WebhookText]())
	schemas.RegisterTypeAlias(reflect.TypeFor[config.EgressProxy](), reflect.TypeFor[config.EgressProxyText]())
	schemas.RegisterTypeAlias(reflect.TypeFor[config.Units](), reflect.TypeFor[unitsText]())
	schemas.RegisterTypeAlias(reflect.TypeFor[config.Money](), reflect.TypeFor[moneyText]())
	schemas.RegisterTypeAlias(reflect.TypeFor[config.Percent](), reflect.TypeFor[percentText]())
	schemas.RegisterTypeAlias(reflect.TypeFor[config.Per](), reflect.TypeFor[perText]())
	schemas.RegisterTypeAlias(reflect.TypeFor[config.ClockTime](), reflect.TypeFor[clockText]())
	schemas.RegisterTypeAlias(reflect.TypeFor[config.Words](), reflect.TypeFor[wordsText]())
}

// Schema implements huma.SchemaProvider.
func (shownDocument) Schema(schemas huma.Registry) *huma.Schema {
	return schemas.Schema(reflect.TypeFor[config.Document](), true, "Document")
}

// complete adds to the schema of a struct what the library does not see: that a
// pointer may be null, and in the document of a configuration the bounds, and
// that everything but the rate of a limit has a default.
func complete(schema *huma.Schema, t reflect.Type) {
	inConfig := t.PkgPath() == reflect.TypeFor[config.Document]().PkgPath()
	for _, f := range reflect.VisibleFields(t) {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		property := schema.Properties[name]
		if property == nil {
			continue
		}
		if f.Type.Kind() == reflect.Pointer && property.Ref != "" && !strings.Contains(options, "omit") {
			schema.Properties[name] = &huma.Schema{AnyOf: []*huma.Schema{{Ref: property.Ref}, {Type: "null"}}}
		}
		if inConfig {
			bounds(property, f.Tag)
		}
	}
	if t == reflect.TypeFor[config.Cost]() {
		schema.AdditionalProperties = unitsText{}.Schema(nil) // the prices of single windows
	}
	if inConfig && t != reflect.TypeFor[config.Problem]() {
		schema.Required = slices.DeleteFunc(schema.Required, func(name string) bool { return name != "rate" })
	}
}

func bounds(property *huma.Schema, tag reflect.StructTag) {
	choice := property
	if property.Items != nil {
		choice = property.Items
	}
	for word := range strings.FieldsSeq(tag.Get("oneof")) {
		choice.Enum = append(choice.Enum, word)
	}
	low, high, ok := strings.Cut(tag.Get("range"), "..")
	if !ok {
		return
	}
	from, err1 := strconv.ParseFloat(low, 64)
	to, err2 := strconv.ParseFloat(high, 64)
	if err1 == nil && err2 == nil {
		property.Minimum, property.Maximum = &from, &to
	} else {
		property.Description += " From " + low + " to " + high + "."
	}
}
