package document

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	"apiproxy.internal/shared/config"
)

// Difference is one value that differs between two documents.
type Difference struct {
	Path string          `json:"path" example:"rate_limit.global.rate"` // as in the problems of package config
	Old  json.RawMessage `json:"old,omitempty" doc:"The current value; absent if unset."`
	New  json.RawMessage `json:"new,omitempty" doc:"The value after the change; absent if it would be unset."`
}

// String is one line for a log: "rate_limit.per_ip.rate: 100 -> 5". It does not have
// the names of secrets' places: somebody may have put the secret itself there.
func (d Difference) String() string {
	line := func(raw json.RawMessage) string {
		if raw == nil {
			return "(absent)"
		}
		v, err := readJSON(raw)
		if err != nil {
			return "(not shown)"
		}
		return string(text(withoutPlaces(d.Path, v)))
	}
	return d.Path + ": " + line(d.Old) + " -> " + line(d.New)
}

// Diff is what changes from one document to another, sorted by path. What is new or
// gone as a whole, such as a provider, is one difference; so is a list. Revisions do
// not count. A nil document is one that has nothing.
func Diff(from, to *config.Document) []Difference {
	if from != nil && to != nil {
		a, b := from.WithoutCommon(to)
		from, to = &a, &b
	}
	var all []Difference
	diff(&all, "", tree(from), tree(to))
	return all
}

func tree(doc *config.Document) any {
	if doc == nil {
		return map[string]any{}
	}
	plain := *doc
	plain.Revision = 0
	fields, _ := readJSON(plain.JSON()) // The canonical form is valid.
	return fields
}

// absent is a value that is not there; nil would be JSON's null.
type absent struct{}

func diff(all *[]Difference, path string, from, to any) {
	a, isA := from.(map[string]any)
	b, isB := to.(map[string]any)
	if !isA || !isB {
		if !reflect.DeepEqual(from, to) {
			*all = append(*all, Difference{path, text(from), text(to)})
		}
		return
	}
	names := slices.Sorted(maps.Keys(a))
	for name := range b {
		if _, both := a[name]; !both {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	for _, name := range names {
		diff(all, join(path, name), member(a, name), member(b, name))
	}
}

func member(object map[string]any, name string) any {
	if v, ok := object[name]; ok {
		return v
	}
	return absent{}
}

func withoutPlaces(path string, v any) any {
	switch v := v.(type) {
	case map[string]any:
		clean := make(map[string]any, len(v))
		for name, member := range v {
			clean[name] = withoutPlaces(name, member)
		}
		return clean
	case []any: // an account's keys
		clean := make([]any, len(v))
		for i, item := range v {
			clean[i] = withoutPlaces(path, item)
		}
		return clean
	}
	if _, isText := v.(string); isText && (strings.HasSuffix(path, "_env") || strings.HasSuffix(path, "_file")) {
		return "(not shown)"
	}
	return v
}

func text(v any) json.RawMessage {
	if _, ok := v.(absent); ok {
		return nil
	}
	var out bytes.Buffer
	enc := json.NewEncoder(&out)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		return nil // it came from JSON
	}
	return bytes.TrimSpace(out.Bytes())
}
