package httpapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"apiproxy.internal/controlplane/internal/events"
)

const (
	eventRetry   = 2000             // milliseconds until a reader should connect again
	eventTimeout = 10 * time.Second // to write one event
)

// serveEvents streams events (HTML standard, "server-sent events") until the
// reader goes, is too slow, loses its token, or the server stops.
func (s *Server) serveEvents(w http.ResponseWriter, r *http.Request) {
	stream := eventStream{w, http.NewResponseController(w)}
	after, _ := strconv.ParseUint(r.Header.Get("Last-Event-ID"), 10, 64)
	header := w.Header()
	header.Set("Content-Type", "text/event-stream")
	header.Set("X-Accel-Buffering", "no") // nginx would keep events to itself
	if r.Method == http.MethodHead {
		return
	}
	defer s.streams.Add(-1)
	if s.streams.Add(1) > maxStreams {
		refuse(http.StatusServiceUnavailable, "Too many event streams (limit %d); close unused status pages or other event clients.", maxStreams).
			with("Retry-After", "10").write(w)
		return
	}
	listen, cancel := s.options.Backend.Subscribe(after)
	defer cancel()
	_ = stream.control.SetReadDeadline(time.Time{}) // what is watched now is whether the reader goes
	if stream.write("retry: %d\n\n", eventRetry) != nil {
		return
	}
	if after > 0 && stream.catchUp(listen) != nil {
		return
	}
	heartbeat := time.NewTicker(s.options.Heartbeat)
	defer heartbeat.Stop()
	c := callOf(r.Context())
	for {
		access := s.access.Load()
		if !access.permits(c) {
			_ = stream.write(": the tokens have changed; connect again with a valid one\n\n")
			return
		}
		var err error
		select {
		case <-access.replaced:
		case <-r.Context().Done():
			return
		case <-s.stopping.Done():
			_ = stream.write(": the control plane stops; connect again\n\n")
			return
		case <-heartbeat.C:
			err = stream.write(": alive\n\n")
		case e, ok := <-listen:
			if !ok {
				_ = stream.write(": events were dropped because they were not read in time; connect again\n\n")
				return
			}
			if s.access.Load().permits(c) { // select may prefer an event to the revocation
				err = stream.event(e)
			}
		}
		if err != nil {
			return
		}
	}
}

type eventStream struct {
	w       io.Writer
	control *http.ResponseController
}

// catchUp sends the events that are there already, and says that these were all: some
// readers want no more.
func (s eventStream) catchUp(listen <-chan events.Event) error {
	for range len(listen) {
		if err := s.event(<-listen); err != nil {
			return err
		}
	}
	return s.write(": these were the events so far\n\n")
}

// event writes an event whose data is one line, as JSON without line breaks is.
func (s eventStream) event(e events.Event) error {
	var data bytes.Buffer
	if err := json.Compact(&data, e.Data); err != nil {
		return nil // not JSON: nobody could read it
	}
	return s.write("id: %d\nevent: %s\ndata: %s\n\n", e.ID, e.Name, data.Bytes())
}

// write sends text at once. A reader that does not take it in time is gone.
func (s eventStream) write(format string, args ...any) error {
	_ = s.control.SetWriteDeadline(time.Now().Add(eventTimeout))
	if _, err := fmt.Fprintf(s.w, format, args...); err != nil {
		return err
	}
	return s.control.Flush()
}
