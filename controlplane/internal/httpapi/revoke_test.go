package httpapi

import (
	"crypto/sha256"
	"encoding/json"
	"io"
	"strings"
	"testing"

	"apiproxy.internal/controlplane/internal/events"
)

// An event stream lasts as long as its reader could open it again.
func TestEventStreamFollowsTokens(t *testing.T) {
	only := func(secret string) Tokens { return Tokens{sha256.Sum256([]byte(secret)): {"vera", Viewer}} }
	for name, row := range map[string]struct {
		before, after Tokens
		ends          bool
	}{
		"revoked":          {only("mine"), only("other"), true},
		"reading was open": {nil, only("other"), true},
		"kept":             {only("mine"), only("mine"), false},
	} {
		t.Run(name, func(t *testing.T) {
			s := start(t, func(o *Options) { o.Tokens = row.before })
			_, from := s.listen(t, t.Context(), "Authorization: Bearer mine")
			block(t, from)
			s.api.SetTokens(s.api.options.Token, row.after)
			s.events <- events.Event{ID: 42, Name: "breaker", Data: json.RawMessage("{}")}
			if got := block(t, from); strings.Contains(got, "id: 42") == row.ends {
				t.Fatalf("the stream continues with %q", got)
			}
			if row.ends {
				if rest, err := io.ReadAll(from); err != nil || len(rest) > 0 {
					t.Errorf("after the end: %q, %v", rest, err)
				}
			}
		})
	}
}
