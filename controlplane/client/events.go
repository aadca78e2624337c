package client

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
)

// Event is something that happened in the cluster.
type Event struct {
	ID   uint64          `json:"id"`
	Name string          `json:"event"`
	Data json.RawMessage `json:"data"` // an object with the field time
}

// ErrStreamEnded says that the controller closed a stream of events, as it does when it
// stops; the reader may come back with the id of the last event.
var ErrStreamEnded = errors.New("the controller closed the event stream")

// Events calls each for the events after an id that the controller still keeps and, if
// follow is set, for those that happen from then on, until ctx or the stream ends or
// each returns an error, which is then returned. after = 0 begins with the oldest.
func (c *Client) Events(ctx context.Context, after uint64, follow bool, each func(Event) error) error {
	response, err := c.send(ctx, request{method: http.MethodGet, path: "/api/v1/events", header: http.Header{
		"Last-Event-ID": {strconv.FormatUint(max(after, 1), 10)}, // 0 would be: only new ones
	}})
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	lines := bufio.NewReader(response.Body)
	var e Event
	for {
		line, err := lines.ReadString('\n')
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == io.EOF:
			return ErrStreamEnded
		case err != nil:
			return fmt.Errorf("%w: %w", ErrStreamEnded, err)
		}
		name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
		switch name {
		case "id":
			e.ID, _ = strconv.ParseUint(value, 10, 64)
		case "event":
			e.Name = value
		case "data":
			e.Data = json.RawMessage(value)
			if err := each(e); err != nil {
				return err
			}
		case "": // a comment
			if value == caughtUp && !follow {
				return nil
			}
		}
	}
}

// caughtUp is the comment by which the controller tells that what follows is new.
const caughtUp = "these were the events so far"
