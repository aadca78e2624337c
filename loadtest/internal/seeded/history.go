package seeded

import (
	"fmt"
	"strings"
	"sync"
	"time"
)

// History lists the events of a run. A failure has to print it, because a seed does not fix the
// order in which goroutines run. It is safe for concurrent use.
type History struct {
	mu    sync.Mutex
	lines []string
}

// Note adds an event with the current time.
func (h *History) Note(format string, args ...any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lines = append(h.lines, time.Now().UTC().Format("Jan 2 15:04:05.000 ")+fmt.Sprintf(format, args...))
}

// Text returns the events, one on each line.
func (h *History) Text() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return "history:\n" + strings.Join(h.lines, "\n")
}
