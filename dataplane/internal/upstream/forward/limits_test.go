package forward

import (
	"testing"

	"apiproxy.internal/dataplane/internal/codec/http1"
)

func TestOnlyLimitsAreShown(t *testing.T) {
	asking := []http1.Field{{Name: []byte("X-Proxy-Show-Limits"), Value: []byte("1")}}
	f := AnswerFilter(Rules{Drop: []string{"*-Month-*"}})
	for name, want := range map[string]bool{
		"RateLimit-Org-Day-Limit": true, "X-RateLimit-Limit-Requests": true, "RateLimit-Org-Month-Limit": false,
		"RateLimit-Org-Day-Remaining": false, "X-Rate-Limit-Remaining": false, "RateLimit": false, "Alt-Svc": false,
	} {
		if got := f.ShowsLimit([]byte(name), asking); got != want || f.ShowsLimit([]byte(name), nil) {
			t.Errorf("%s is shown: %v, want %v, and only on request", name, got, want)
		}
	}
}
