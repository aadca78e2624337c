package redistier

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/cache/tier"
	"apiproxy.internal/shared/testkit/waittest"
)

// logged collects the lines of a log.
type logged struct {
	mu    sync.Mutex
	lines []string
}

func (l *logged) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, string(line))
	return len(line), nil
}

func TestRefusalIsLoggedOnce(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name, change string
		args         []string
		want         []string // in the only line; nil = there is none
	}{
		{name: "healthy", change: "PING"},
		{name: "no channels", change: "ACL SETUSER proxy resetchannels", want: []string{`refused="the subscription"`, "NOPERM", "channels and commands"}},
		{name: "no PUBLISH", change: "ACL SETUSER proxy -publish", want: []string{"NOPERM", "publish"}},
		{name: "no EVAL", change: "ACL SETUSER proxy -eval", want: []string{"NOPERM", "eval"}},
		{name: "full", change: "CONFIG SET maxmemory 1", want: []string{"OOM command not allowed", "allkeys-lru"}},
		{name: "unknown PUBLISH", change: "PING", args: []string{"--rename-command", "PUBLISH", "OTHER"}, want: []string{"unknown command"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := startRedis(t, tc.args...)
			r.do("ACL SETUSER proxy on >s3cret ~* &* +@all")
			key := tier.AnswerKey("", nil)
			r.do("SET", "api-proxy:"+key.String(), "canary")
			r.do(tc.change)
			var log logged
			o := options(r)
			o.Log = slog.New(slog.NewTextHandler(&log, nil))
			s := Open(o)
			s.Listen("node", func([]byte) {}, func() {})
			waittest.Until(t, "Redis counts as available", func() bool { return ping(s) == nil })
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			for range 3 {
				_ = s.Put(ctx, []tier.Record{{Key: key, Value: []byte("canary"), Keep: time.Minute}})
				_ = s.Send(ctx, tier.AllNodes, [][]byte{[]byte("canary")})
				_, _, _ = s.Claim(ctx, tier.ClaimKey(key))
				got, _, err := s.GetAndClaim(ctx, []tier.Key{key}, []tier.Key{tier.ClaimKey(key)})
				if err != nil || string(got[0]) != "canary" {
					t.Errorf("the server is no longer read: %q, %v", got, err)
				}
			}
			s.Close()
			text := strings.Join(log.lines, "")
			if len(log.lines) != min(len(tc.want), 1) || strings.Contains(text, "canary") || strings.Contains(text, "s3cret") {
				t.Errorf("the log is:\n%s", text)
			}
			for _, want := range tc.want {
				if !strings.Contains(text, want) {
					t.Errorf("the log lacks %q:\n%s", want, text)
				}
			}
		})
	}
}

func TestRefusalIsLoggedAgainAfterAGap(t *testing.T) {
	var r refusals
	now := time.Unix(1_700_000_000, 0)
	for i, step := range []struct {
		after  time.Duration
		remedy string
		want   bool
	}{
		{0, "memory", true},
		{0, "permission", true},
		{refusalGap - 1, "memory", false},
		{refusalGap - 1, "memory", false},
		{refusalGap, "memory", true},
	} {
		now = now.Add(step.after)
		if got := r.isNew(now, step.remedy); got != step.want {
			t.Errorf("step %d: %v", i, got)
		}
	}
}
