package proxy

import (
	"io"
	"net"
)

// readAheadPiece is the unit in which a body is read ahead, in bytes.
const readAheadPiece = 64 << 10

// confirmCaller ends a request whose caller has left while it waited for quota with a large body. The
// end of the connection arrives only behind that body, so the node reads it before it sends any.
func (p *Proxy) confirmCaller(x *exchange) bool {
	if !x.request.Streamed || x.queue.spent == 0 {
		return true
	}
	x.readAhead()
	if !x.session.Gone() {
		return true
	}
	p.close(x, x.attempt)
	x.ticket.Refund()
	return p.refuse(x, refusalLeft)
}

// readAhead takes the rest of the body into memory, as far as the node has some to spare. It is still
// counted and paid for as it passes.
func (x *exchange) readAhead() {
	defer x.clientDone(x.clientTurn())
	source := &x.source
	var ahead net.Buffers
	rest := source.r
	for size := int64(0); size <= source.left && x.turn.Memory.Take(readAheadPiece); size += readAheadPiece {
		piece, err := readPiece(source.r)
		ahead = append(ahead, piece)
		if err != nil {
			rest = endedReader{err}
			break
		}
	}
	source.r = io.MultiReader(&ahead, rest)
}

// readPiece differs from io.ReadFull in that it returns the reader's own error.
func readPiece(r io.Reader) ([]byte, error) {
	piece := make([]byte, 0, readAheadPiece)
	for len(piece) < cap(piece) {
		n, err := r.Read(piece[len(piece):cap(piece)])
		piece = piece[:len(piece)+n]
		if err != nil {
			return piece, err
		}
	}
	return piece, nil
}

// endedReader repeats how a reader has ended.
type endedReader struct{ err error }

func (r endedReader) Read([]byte) (int, error) { return 0, r.err }
