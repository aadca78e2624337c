package items

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
)

// Encode writes the items of one response for other nodes. Each ends with a zero byte, which JSON
// cannot contain. Values stay readable, so that the shared cache can search them for secrets.
func Encode(all []Item) (encoded []byte) {
	for _, item := range all {
		encoded = fmt.Appendf(encoded, "%s %d %s\x00", item.ID, item.Idle, item.Value)
	}
	return encoded
}

// Decode returns nil for bytes that Encode cannot have written.
func Decode(encoded []byte) (all []Item) {
	for len(encoded) > 0 {
		record, rest, complete := bytes.Cut(encoded, []byte{0})
		parts := bytes.SplitN(record, []byte(" "), 3)
		if !complete || len(parts) < 3 {
			return nil
		}
		idle, err := strconv.ParseUint(string(parts[1]), 10, 62)
		item := Item{ID: string(parts[0]), Idle: int64(idle), Value: parts[2]}
		if err != nil || isUnusual(item.ID) || (len(item.Value) > 0 && !json.Valid(item.Value)) {
			return nil
		}
		all = append(all, item)
		encoded = rest
	}
	return all
}
