package config

import (
	"encoding/json"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var markdownLink = regexp.MustCompile(`\[([^\]]+)\]\([^)]+\)`)

// TestFieldDescriptions keeps the descriptions in the editor's schema equal to the reference page,
// which is the only place where they are written.
func TestFieldDescriptions(t *testing.T) {
	const file = "../../controlplane/internal/httpapi/configfields.json"
	want, err := json.MarshalIndent(fieldDescriptions(referenceRows(t)), "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	want = append(want, '\n')
	if *update {
		err = os.WriteFile(file, want, 0o600)
		if err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(file)
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%s differs from docs/reference/configuration.md (%v); run make docs", file, err)
	}
}

// fieldDescriptions returns the texts by "Type.field". A type that the page describes differently
// in several places gets each text, after the name of its place.
func fieldDescriptions(rows map[string]fieldRow) map[string]string {
	settings := currentSchema()
	placeOfText := map[string]map[string]string{}
	for _, pattern := range sortedKeys(settings)[1:] {
		parent, name := splitPattern(pattern)
		if name == "*" || settings[parent].typ.Kind() != reflect.Struct {
			continue
		}
		field := settings[parent].typ.Name() + "." + name
		if placeOfText[field] == nil {
			placeOfText[field] = map[string]string{}
		}
		placeOfText[field][describeSetting(rows, pattern)] = parent
	}
	descriptions := map[string]string{}
	for field, places := range placeOfText {
		texts := sortedKeys(places)
		if len(texts) > 1 {
			for i, text := range texts {
				texts[i] = "In `" + places[text] + "`: " + text
			}
		}
		descriptions[field] = strings.Join(texts, "\n")
	}
	return descriptions
}

// describeSetting returns the meaning and default of a setting. An object or map without a row of
// its own is described by its members.
func describeSetting(rows map[string]fieldRow, pattern string) string {
	if row, found := rows[pattern]; found {
		text := row.meaning
		switch {
		case row.fallback == "none", row.fallback == "see its section":
		case strings.HasPrefix(row.fallback, "required"):
			text += " It is " + row.fallback + "."
		default:
			text += " Default: " + row.fallback + "."
		}
		return markdownLink.ReplaceAllString(text, "$1")
	}
	var members []string
	for _, member := range sortedKeys(currentSchema()) {
		parent, name := splitPattern(member)
		if parent != pattern {
			continue
		}
		if name == "*" {
			return describeSetting(rows, member)
		}
		members = append(members, "`"+name+"`: "+describeSetting(rows, member))
	}
	return strings.Join(members, "\n")
}

func splitPattern(pattern string) (parent, name string) {
	dot := strings.LastIndex(pattern, ".")
	return pattern[:max(dot, 0)], pattern[dot+1:]
}
