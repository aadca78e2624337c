package controller

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"apiproxy.internal/shared/wire"
)

// A controller whose lead another one has taken acknowledges nothing: what it stores now
// the other may never read.
func TestDeposedControllerAcknowledgesNothing(t *testing.T) {
	c := startController(t, options(t, t.TempDir()))
	obeying(c, 1) // a node
	another := wire.Leader{Head: wire.Now(), Controller: "192.0.2.1:8090", Incarnation: "another", Epoch: 2}
	if _, err := c.broker.Bucket(wire.ControlBucket).Put(context.Background(), wire.LeaderKey, wire.EncodeAt(wire.ControlBucket, wire.LeaderKey, another)); err != nil {
		t.Fatal(err)
	}
	before, err := c.broker.Bucket(wire.ConfigBucket).List(context.Background(), ">")
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct{ method, path, body string }{
		{"POST", "/api/v1/cache/purge?wait=0s", `{"prefix":"/"}`},
		{"POST", "/api/v1/breakers/zerion/trip", `{"reason":"test"}`},
		{"POST", "/api/v1/breakers/zerion/reset", ``},
		{"POST", "/api/v1/breakers/zerion/auto", ``},
		{"PUT", "/api/v1/limits/global", `{"rate":5}`},
		{"DELETE", "/api/v1/nodes/a", ``},
	} {
		code, text := call(t, c, row.method, row.path, row.body)
		if code != http.StatusServiceUnavailable || !strings.Contains(text, "another controller") {
			t.Errorf("%s %s: %d %s", row.method, row.path, code, text)
		}
	}
	after, err := c.broker.Bucket(wire.ConfigBucket).List(context.Background(), ">")
	if err != nil || len(after) != len(before) {
		t.Fatalf("%d entries are stored, there were %d: %v", len(after), len(before), err)
	}
	for i := range after {
		if after[i].Seq != before[i].Seq {
			t.Errorf("%s was written", after[i].Key)
		}
	}
}

// What a controller reads may lack what another one has published since. So it says nothing of
// the configuration once it has lost the lead, and while it cannot know, it says that.
func TestReadsAreOfTheLeader(t *testing.T) {
	c := startController(t, options(t, t.TempDir()))
	for _, path := range []string{"/api/v1/config", "/api/v1/limits"} {
		ask := func(status int, degraded string) {
			t.Helper()
			resp, err := http.Get("http://" + c.Addr().String() + path)
			if err != nil {
				t.Fatal(err)
			}
			_ = resp.Body.Close()
			if got := resp.Header.Get("X-Degraded"); resp.StatusCode != status || got != degraded {
				t.Errorf("%s: %d %q, want %d %q", path, resp.StatusCode, got, status, degraded)
			}
		}
		ask(http.StatusOK, "")
		away := "the store takes no writes"
		before := c.trouble.Swap(&away)
		ask(http.StatusOK, "copy")
		c.trouble.Store(before)
	}
	another := wire.Leader{Head: wire.Now(), Controller: "192.0.2.1:8090", Incarnation: "another", Epoch: 2}
	if _, err := c.broker.Bucket(wire.ControlBucket).Put(context.Background(), wire.LeaderKey, wire.EncodeAt(wire.ControlBucket, wire.LeaderKey, another)); err != nil {
		t.Fatal(err)
	}
	if code, text := call(t, c, "GET", "/api/v1/config", ""); code != http.StatusServiceUnavailable || !strings.Contains(text, "another controller") {
		t.Errorf("%d %s", code, text)
	}
}

// A renewal that was made and not answered, as by a NATS that was frozen for a while, is
// this controller's own: it leads on.
func TestUnansweredRenewal(t *testing.T) {
	c := startController(t, options(t, t.TempDir()))
	for range 3 {
		if _, err := c.broker.Bucket(wire.ControlBucket).Put(context.Background(), wire.LeaderKey, c.leadership(1)); err != nil {
			t.Fatal(err)
		}
		if code, text := call(t, c, "PUT", "/api/v1/limits/global", `{"rate":5}`); code != http.StatusOK {
			t.Errorf("%d %s", code, text)
		}
	}
	select {
	case err := <-c.failed:
		t.Error(err)
	default:
	}
}
