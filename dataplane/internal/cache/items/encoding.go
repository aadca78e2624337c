package items

import (
	"bytes"
	"encoding/json"
	"strconv"
)

// Encode writes the items of one response for other nodes. Each ends with a zero byte, which JSON
// cannot contain. Values stay readable, so that the shared cache can search them for secrets.
func Encode(all []Item) (encoded []byte) {
	for _, item := range all {
		encoded = append(append(encoded, item.ID...), ' ')
		encoded = append(strconv.AppendInt(encoded, item.Idle, 10), ' ')
		encoded = append(append(encoded, item.Value...), 0)
	}
	return encoded
}

// Decode returns nil for bytes that Encode cannot have written.
func Decode(encoded []byte) []Item { return DecodeExcept(encoded, nil) }

// DecodeExcept is Decode without the skipped ids.
func DecodeExcept(encoded []byte, skipped map[string]bool) []Item {
	return decode(encoded, len(encoded), func(id []byte) bool { return !skipped[string(id)] })
}

// Find is DecodeExcept for only these ids.
func Find(encoded []byte, ids []string, skipped map[string]bool) []Item {
	wanted := map[string]bool{}
	for _, id := range ids {
		if !skipped[id] {
			wanted[id] = true
		}
	}
	return decode(encoded, len(wanted), func(id []byte) bool { return wanted[string(id)] })
}

func decode(encoded []byte, most int, wants func(id []byte) bool) (all []Item) {
	for len(encoded) > 0 && len(all) < most {
		space, end := bytes.IndexByte(encoded, ' '), bytes.IndexByte(encoded, 0)
		if space < 0 || end < space {
			return nil
		}
		id, rest := encoded[:space], encoded[space+1:end]
		encoded = encoded[end+1:]
		if !wants(id) {
			continue
		}
		digits, value, complete := bytes.Cut(rest, []byte(" "))
		idle, err := strconv.ParseUint(string(digits), 10, 62)
		item := Item{ID: string(id), Idle: int64(idle), Value: value}
		if !complete || err != nil || isUnusual(item.ID) || (len(value) > 0 && !json.Valid(value)) {
			return nil
		}
		all = append(all, item)
	}
	return all
}
