package config

import (
	"bytes"
	"errors"
	"fmt"
)

// MaxSize is the most bytes that the canonical form of a document may have, with
// its revision. A message that holds it, with author and reason, stays below 1 MiB:
// that is the max_payload of a NATS server that is not told otherwise, and the
// largest body that the API takes.
const MaxSize = 1<<20 - 8<<10

// MaxRevision is the highest revision that a document may have. Readers of JSON
// that know only floating point can still tell such revisions apart.
const MaxRevision = 1 << 52

// ErrTooLarge is in the Problems of a document that is larger than it may be, as
// text, in its canonical form, or by its number of values.
var ErrTooLarge = errors.New("the document is too large")

const sizeRemedy = "use fewer providers or limits, or shorter lists"

// Fits reports, as Problems with ErrTooLarge, whether a document is larger than what
// can be published: its canonical form under any revision must have at most MaxSize
// bytes, and no more values than a reader takes. Parse returns only documents that
// fit; call it for one that was changed since.
func (d *Document) Fits() error {
	longest := *d
	longest.Revision = MaxRevision
	text := longest.JSON()
	if len(text) > MaxSize {
		return Problems{{Message: fmt.Sprintf("the document has %d bytes with all defaults written out, at most %d", len(text), MaxSize), Remedy: sizeRemedy, large: true}}
	}
	// Every value but the first follows one of these bytes, so most documents need not be parsed to count theirs.
	if bytes.Count(text, []byte(","))+bytes.Count(text, []byte("["))+bytes.Count(text, []byte("{")) < submitted.nodes {
		return nil
	}
	if _, p := parseText(text, submitted); p != nil {
		return Problems{{Message: "with all defaults written out, " + p.Message, Remedy: sizeRemedy, large: true}}
	}
	return nil
}

// bounds keep a hostile document cheap. Aliases count as often as they are used,
// which is what defuses "billion laughs".
type bounds struct {
	size  int // of the text in bytes
	nodes int // values in it
}

var (
	// submitted is for what somebody wants to be published.
	submitted = bounds{size: 1 << 20, nodes: 100_000}
	// published is for what has been published. It is wider, because a newer program
	// writes out more defaults than the one that judged the document.
	published = bounds{size: 2 << 20, nodes: 200_000}
)

const maxDepth = 64
