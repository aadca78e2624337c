package durable

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
)

// ErrNewerFormat means that a newer release wrote the file. Callers must not replace it.
var ErrNewerFormat = errors.New("written by a newer release")

// header is a member of a file that is an object, and the first element of one that is an
// array. The version is nested because releases without versions decode every member of
// some files as a record: they tolerate an object there, but not a number.
type header struct {
	Format *struct {
		Version int `json:"version"`
	} `json:"format"`
}

// Marshal encodes v, which must be a JSON object or array, with a format version. Raise the
// version only for a change that older releases would misread: they refuse such a file.
func Marshal(v any, version int) ([]byte, error) {
	body, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	text := fmt.Appendf(nil, `{"format":{"version":%d}`, version)
	switch body[0] {
	case '{':
	case '[':
		text = fmt.Appendf(nil, "[%s}", text)
	default:
		return nil, fmt.Errorf("durable: this %T is neither an object nor an array", v)
	}
	if len(body) > len("{}") {
		text = append(text, ',')
	}
	return append(text, body[1:]...), nil
}

// Read decodes the file at path into v. A file without a version has version 1; one with a
// version above newest is ErrNewerFormat.
func Read(path string, v any, newest int) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	version, body, err := split(data)
	if version > newest {
		return fmt.Errorf("%s was %w: it has format version %d, and this release reads up to %d; run the newer release, or move the file away to continue without its data",
			path, ErrNewerFormat, version, newest)
	}
	if err == nil {
		err = json.Unmarshal(body, v)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// CheckFormat returns Read's ErrNewerFormat, and nil for any other file or none.
func CheckFormat(path string, newest int) error {
	if err := Read(path, new(json.RawMessage), newest); errors.Is(err, ErrNewerFormat) {
		return err
	}
	return nil
}

// split separates the version from the content.
func split(data []byte) (version int, body []byte, err error) {
	var (
		elements []json.RawMessage
		members  map[string]json.RawMessage
		rest     any
	)
	first := data
	if json.Unmarshal(data, &elements) == nil && len(elements) > 0 {
		first, rest = elements[0], elements[1:]
	} else if json.Unmarshal(data, &members) == nil {
		delete(members, "format")
		rest = members
	} else {
		return 1, data, nil
	}
	var h header
	if err := json.Unmarshal(first, &h); err != nil || h.Format == nil {
		return 1, data, err
	}
	body, err = json.Marshal(rest)
	return h.Format.Version, body, err
}
