package price

// bytesPerToken is the usual length of a token, by the providers' own rule of thumb.
const bytesPerToken = 4

// output measures what a model has generated, in JSON documents that arrive in pieces. Most of a
// stream is framing, so it counts only the members in which the known formats carry text. The zero
// value is at the beginning.
type output struct {
	// Streams repeat their deltas in the events that end a part, so whole counts only if there are
	// no deltas. other is every other string and any text outside JSON, for unknown formats.
	deltas, whole, other textCounter
	// pieces is the number of deltas with text. Each has at least one token.
	pieces int64
	// recognized is true once a member has had one of the known names.
	recognized bool
	// lastDocument is the number of the last document with text in a known member, from 1.
	lastDocument int

	documents int  // that have ended
	depth     int  // open objects
	inDelta   bool // the document has had a member named delta
	role      role // of the current string, or of the next one
	inString  bool
	escaped   bool
	length    int      // of the current string, or of the last one
	name      [20]byte // its beginning
}

// role is what a string is in its document.
type role uint8

const (
	memberName role = iota
	otherValue
	textValue
)

// reset begins another document.
func (o *output) reset() {
	o.depth, o.inDelta, o.role, o.inString, o.escaped = 0, false, memberName, false, false
}

func (o *output) add(piece []byte) {
	for len(piece) > 0 {
		if o.inString {
			piece = o.addString(piece)
			continue
		}
		switch c := piece[0]; {
		case c == '{':
			o.depth++
			o.role = memberName
		case o.depth == 0:
			o.other.add(piece[:1])
		case c == '}':
			o.endObject()
		case c == '"':
			o.inString, o.length = true, 0
		case c == ':':
			o.beginValue()
		case c == ',':
			o.role = memberName
		}
		piece = piece[1:]
	}
}

func (o *output) endObject() {
	o.depth--
	if o.depth == 0 {
		o.documents++
		o.inDelta = false
	}
}

func (o *output) beginValue() {
	o.role = otherValue
	switch string(o.name[:min(o.length, len(o.name))]) {
	case "delta":
		o.inDelta = true
		fallthrough
	case "content", "text", "thinking", "reasoning", "reasoning_content", "refusal", "arguments", "partial_json",
		"transcript", "completion", "response", "generated_text":
		o.role, o.recognized = textValue, true
	}
}

// addString reads up to the end of the current string, and returns what follows.
func (o *output) addString(piece []byte) (rest []byte) {
	n := 0
	for n < len(piece) && (o.escaped || piece[n] != '"') {
		o.escaped = !o.escaped && piece[n] == '\\'
		n++
	}
	counter := o.counter()
	if counter == nil {
		copy(o.name[min(o.length, len(o.name)):], piece[:n])
	} else {
		counter.add(piece[:n])
	}
	if o.role == textValue && o.length == 0 && n > 0 {
		o.lastDocument = o.documents + 1
		if o.inDelta {
			o.pieces++
		}
	}
	o.length += n
	if n == len(piece) {
		return nil
	}
	if counter != nil {
		counter.endRun()
	}
	o.inString = false
	return piece[n+1:]
}

// counter is that of the current string; nil for a name.
func (o *output) counter() *textCounter {
	switch {
	case o.role == memberName:
		return nil
	case o.role == otherValue:
		return &o.other
	case o.inDelta:
		return &o.deltas
	}
	return &o.whole
}

// tokens is about how many have been generated.
func (o *output) tokens() float64 {
	counter := &o.other
	if o.pieces > 0 {
		counter = &o.deltas
	} else if o.recognized {
		counter = &o.whole
	}
	text, _ := counter.totals()
	return float64(max(o.pieces, (text+bytesPerToken-1)/bytesPerToken))
}
