package chatstream

import (
	"bytes"

	"apiproxy.internal/dataplane/internal/codec/jsonrpc"
)

// maxHeld bounds the unfinished event that a Filter holds, in bytes. A usage event is far shorter.
const maxHeld = 16 << 10

// Filter removes the event that has only the usage. A caller that has not asked for it may fail on its empty
// list of choices. The zero value is at the beginning of a stream.
type Filter struct {
	held, out []byte
	isLong    bool // The event has exceeded maxHeld, so its beginning has passed.
	inLine    bool // The current line is not empty.
}

// Next returns what the caller gets for a piece of the stream, which is valid until the next call. An event
// passes as soon as it is complete.
func (f *Filter) Next(piece []byte, isLast bool) []byte {
	f.out = f.out[:0]
	for line := range bytes.Lines(piece) {
		f.held = append(f.held, line...)
		f.inLine = f.inLine || len(bytes.TrimRight(line, "\r\n")) > 0
		if line[len(line)-1] != '\n' {
			break
		}
		if !f.inLine {
			f.endEvent()
		}
		f.inLine = false
	}
	if isLast {
		f.endEvent()
	} else if f.isLong || len(f.held) > maxHeld {
		f.out, f.held, f.isLong = append(f.out, f.held...), f.held[:0], true
	}
	return f.out
}

func (f *Filter) endEvent() {
	if f.isLong || !hasOnlyUsage(f.held) {
		f.out = append(f.out, f.held...)
	}
	f.held, f.isLong = f.held[:0], false
}

func hasOnlyUsage(event []byte) bool {
	if !bytes.Contains(event, []byte(`_tokens"`)) { // Most events are not parsed.
		return false
	}
	_, data, _ := bytes.Cut(event, []byte("data:"))
	chunk := jsonrpc.Whole(data)
	usage, choices := lastMember(chunk, "usage"), lastMember(chunk, "choices")
	hasChoices := bytes.IndexByte(choices, '{') >= 0
	return bytes.HasPrefix(usage, []byte("{")) && !hasChoices && lastMember(chunk, "error") == nil
}
