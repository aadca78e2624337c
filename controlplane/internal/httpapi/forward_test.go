package httpapi

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func followerOf(leader, key string, reach http.RoundTripper) *Standby {
	at, _ := url.Parse(leader)
	return NewStandby(StandbyOptions{
		Leader: func() (*url.URL, string) { return at, "" }, ForwardKey: func() string { return key },
		Reach: reach, Patience: 4 * time.Second, Log: slog.New(slog.DiscardHandler),
	})
}

// The leader needs 30 s for the call, and freezes at some time.
func TestForwardingEndsWhenTheLeaderFreezes(t *testing.T) {
	for _, row := range []struct {
		method        string
		freezes, ends time.Duration
		status        int
		sent          bool
	}{
		{"GET", 0, 4 * time.Second, 503, true},
		{"PUT", 0, 4 * time.Second, 503, false},
		{"PUT", 10500 * time.Millisecond, 14 * time.Second, 504, true},
		{"PUT", time.Hour, 30 * time.Second, 200, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			began, sent := time.Now(), false
			follower := followerOf("http://leader.invalid", "key", transportFunc(func(r *http.Request) (*http.Response, error) {
				var takes time.Duration
				if r.URL.Path != "/health" {
					sent, takes = true, 30*time.Second
				}
				if time.Since(began)+takes >= row.freezes {
					takes = time.Hour
				}
				select {
				case <-r.Context().Done():
					return nil, r.Context().Err()
				case <-time.After(takes):
					return httptest.NewRecorder().Result(), nil
				}
			}))
			w := httptest.NewRecorder()
			follower.ServeHTTP(w, httptest.NewRequest(row.method, "/api/v1/limits/global", nil))
			if w.Code != row.status || time.Since(began) != row.ends || sent != row.sent {
				t.Errorf("%+v: %d after %v, sent %t", row, w.Code, time.Since(began), sent)
			}
		})
	}
}

// Only a follower can name the caller.
func TestForwardedCaller(t *testing.T) {
	s := start(t, func(o *Options) { o.Token, o.ForwardKey = "", "key" })
	follower := followerOf(s.url, "key", http.DefaultTransport)
	claim := http.Header{callerHeader: {"127.0.0.1"}, passedOn: {"1"}}
	forged := http.Header{callerHeader: {"127.0.0.1"}, signatureHeader: {"00"}}
	for _, row := range []struct {
		name   string
		at     http.Handler
		from   string
		header http.Header
		status int
	}{
		{"local at the follower", follower, "127.0.0.9", http.Header{}, 200},
		{"remote at the follower", follower, "192.0.2.7", http.Header{}, 403},
		{"local proxy at the follower", follower, "127.0.0.9", http.Header{"Forwarded": {"for=192.0.2.7"}}, 403},
		{"forged at the follower", follower, "192.0.2.7", forged, 403},
		{"hop-by-hop at the follower", follower, "192.0.2.7", http.Header{"Connection": {callerHeader, signatureHeader, "X-Forwarded-For"}}, 403},
		{"unsigned at the leader", s.api, "192.0.2.7", claim, 403},
		{"forged at the leader", s.api, "192.0.2.7", forged, 403},
	} {
		r := httptest.NewRequest("PUT", "/api/v1/limits/global", strings.NewReader(`{"rate":5}`))
		r.RemoteAddr, r.Header = row.from+":1234", row.header
		w := httptest.NewRecorder()
		row.at.ServeHTTP(w, r)
		for (<-s.seen).method != "PUT" {
			continue
		}
		audits := s.log.audits(t)
		if peer := audits[len(audits)-1]["peer"]; w.Code != row.status || peer != row.from {
			t.Errorf("%s: %d, audited as %v", row.name, w.Code, peer)
		}
	}
}
