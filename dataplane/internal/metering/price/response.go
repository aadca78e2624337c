package price

import (
	"slices"

	"apiproxy.internal/dataplane/internal/codec/jsonpath"
	"apiproxy.internal/shared/config"
)

// response is what a Gauge has read of a response body.
type response struct {
	isEvents, isMedium bool
	events             jsonpath.Events
	scanner            jsonpath.Scanner
	output             output

	stated amounts
	sums   [config.MaxQuantities]float64
	// statedIn is the number of the last document that has stated each quantity, from 1, and
	// summedIn that of the document that sums is from.
	statedIn, summedIn [config.MaxQuantities]int
	hasError           bool
}

func (r *response) add(b *bodies, piece []byte) {
	if !r.isEvents {
		r.scan(b, piece)
		return
	}
	for len(piece) > 0 {
		data, rest, ended := r.events.Next(piece)
		r.scan(b, data)
		if ended {
			r.scanner.Reset()
			r.output.reset()
		}
		piece = rest
	}
}

func (r *response) scan(b *bodies, data []byte) {
	if !r.isMedium {
		r.output.add(data)
	}
	for v, rest, found := r.scanner.Next(&b.response, data); found; v, rest, found = r.scanner.Next(&b.response, rest) {
		if (v.Path == b.eventType && string(v.Text) == "error") || (v.Quoted && len(v.Text) > 0 && slices.Contains(b.errors, v.Path)) {
			r.hasError = true
		}
		for q := range b.quantities {
			r.read(q, &b.quantities[q], v)
		}
	}
}

// read takes a value if it belongs to the quantity.
func (r *response) read(q int, x *quantity, v jsonpath.Value) {
	document := r.scanner.Documents() + 1
	if slices.Contains(x.stated, v.Path) && r.stated.read(q, v.Text) {
		r.statedIn[q] = document
	}
	if !slices.Contains(x.summed, v.Path) {
		return
	}
	n, ok := parseAmount(v.Text)
	if !ok {
		return
	}
	if r.summedIn[q] != document {
		r.sums[q] = 0
	}
	r.sums[q] = min(r.sums[q]+n, maxQuantity)
	r.summedIn[q], r.statedIn[q] = document, document
}

// amount is what the response has stated of a quantity; 0 if nothing.
func (r *response) amount(q int) float64 { return max(r.stated.of[q], r.sums[q]) }
