package proxy

import (
	"errors"
	"time"
)

// streamPause is the silence after which a success of unknown length counts as a stream. An
// error comes in one piece, and a stream must not wait for signals to be looked for.
const streamPause = 50 * time.Millisecond

var errPaused = errors.New("the response is a stream")

// flowingBody reads a response until its first pause.
type flowingBody struct {
	x     *exchange
	begun bool
}

func (f *flowingBody) Read(p []byte) (int, error) {
	const pastChunkEnd = len("\r\n") + 1
	if f.begun && !f.x.answer.Done() && f.x.conn.Pauses(pastChunkEnd, streamPause) {
		return 0, errPaused
	}
	f.begun = true
	return f.x.answer.Read(p)
}
