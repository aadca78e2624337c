package document

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"apiproxy.internal/shared/config"
)

// Merge is the document that a merge patch (RFC 7396) makes of another one. The patch
// is JSON if it begins with "{" and YAML otherwise. The error is config.Problems.
func Merge(old *config.Document, patch []byte) (merged *config.Document, warnings []config.Problem, err error) {
	patch, err = config.ToJSON(patch)
	if err != nil {
		return nil, nil, err
	}
	outcome, err := MergePatch(old.PatchBase(patch), patch)
	if err != nil {
		return nil, nil, config.Problems{{Message: strings.TrimPrefix(err.Error(), "the patch: ")}}
	}
	merged, warnings, err = old.ParsePatched(outcome, patch)
	if err != nil {
		return nil, warnings, err
	}
	return merged, append(warnings, replacedByPresets(old, merged, patch, outcome)...), nil
}

// MergePatch applies a merge patch (RFC 7396) to a JSON object. It refuses a patch that
// is not one JSON object. Numbers keep their digits.
func MergePatch(document, patch []byte) ([]byte, error) {
	target, err := readJSON(document)
	if err != nil {
		return nil, fmt.Errorf("the document: %w", err)
	}
	change, err := readJSON(patch)
	if err != nil {
		return nil, fmt.Errorf("the patch: %w", err)
	}
	if _, ok := change.(map[string]any); !ok {
		// The RFC would replace the whole document by it.
		return nil, errors.New("the patch: it must be a JSON object, such as {\"proxy\":{\"cache_ttl\":\"30s\"}}")
	}
	return text(merge(target, change)), nil
}

// merge is the algorithm of RFC 7396 section 2.
func merge(target, patch any) any {
	changes, ok := patch.(map[string]any)
	if !ok {
		return patch
	}
	object, ok := target.(map[string]any)
	if !ok {
		object = map[string]any{}
	}
	for name, value := range changes {
		if value == nil {
			delete(object, name)
		} else {
			object[name] = merge(object[name], value)
		}
	}
	return object
}

// readJSON reads exactly one value. Numbers keep their digits.
func readJSON(data []byte) (value any, err error) {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	if err := decoder.Decode(&value); err != nil {
		return nil, fmt.Errorf("not valid JSON: %w", err)
	}
	if len(bytes.TrimSpace(data[decoder.InputOffset():])) > 0 {
		return nil, errors.New("not valid JSON: text follows the value")
	}
	return value, nil
}

func join(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}
