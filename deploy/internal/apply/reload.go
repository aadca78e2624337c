package apply

import (
	"cmp"
	"encoding/json"
	"strings"

	"apiproxy.internal/shared/config"
)

// afterReload predicts the configuration at the end of a run. The running controller reports the
// file's edits, but cannot know the effect of its successor's variables. That effect is merged as
// a reload does it, so changes by commands stay.
func afterReload(published *config.Document, in input) (*config.Document, error) {
	old, oldErr := in.containers("old-controller")
	next, newErr := in.containers("new-controller")
	edited, editErr := withChanges(published, in["edits"])
	if err := cmp.Or(oldErr, newErr, editErr); err != nil {
		return nil, err
	}
	edit := config.FileEdit{Before: expand(in["file"], old[0]), After: expand(in["file"], next[0])}
	if edit.After == nil { // The old controller does not see the file.
		return edited, nil
	}
	if edit.Before == nil { // The file needs the new variables, so all that it names may change.
		edit.Before = config.File(`{"providers":{}}`)
	}
	merged, err := edit.Apply(edited)
	if err != nil { // The reload will refuse the edit, and say why.
		return published, nil
	}
	return merged.Document, nil
}

// expand returns nil if the file is missing, or invalid with this controller's variables.
func expand(file string, controller container) config.File {
	doc, _, err := config.ParseOwnFile([]byte(file), controller.lookup)
	if file == "" || err != nil {
		return nil
	}
	return doc.File()
}

// withChanges makes the changes that "apiproxy reload --dry-run -o json" has listed.
func withChanges(doc *config.Document, dryRun string) (*config.Document, error) {
	var result struct {
		Changes []struct {
			Path string
			New  json.RawMessage
		}
	}
	_ = json.Unmarshal([]byte(dryRun), &result) // The old controller cannot read a file that needs the new release.
	text := doc.JSON()
	for _, change := range result.Changes {
		isPresetRecord, isRoute := strings.HasSuffix(change.Path, ".preset"), strings.Contains(change.Path, `"`)
		if !isPresetRecord && !isRoute { // Neither concerns a key.
			text = withValue(text, strings.Split(change.Path, "."), change.New)
		}
	}
	changed, _, err := config.ParsePublished(text)
	return changed, err
}

// withValue sets a path in a JSON object, or removes it if value is nil.
func withValue(object json.RawMessage, path []string, value json.RawMessage) json.RawMessage {
	if len(path) == 0 {
		return value
	}
	var fields map[string]json.RawMessage
	if json.Unmarshal(object, &fields) != nil || fields == nil {
		fields = map[string]json.RawMessage{}
	}
	fields[path[0]] = withValue(fields[path[0]], path[1:], value)
	if fields[path[0]] == nil {
		delete(fields, path[0])
	}
	text, _ := json.Marshal(fields) // All values came from JSON.
	return text
}
