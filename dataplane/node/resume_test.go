package node

import (
	"encoding/json"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"testing"

	"apiproxy.internal/shared/host"
	"apiproxy.internal/shared/quota"
	"apiproxy.internal/shared/testkit/waittest"
)

// leaving writes what a process leaves that was killed while it had a tenth of a
// limit of 1000/s.
func leaving(t *testing.T, o *Options) {
	t.Helper()
	boot := bootID()
	if boot == "" {
		t.Skip("this system has no boot id, and keeps no leases")
	}
	saved := quota.Saved{Holding: quota.Holding{Rate: 100 * quota.PerSecond, Capacity: quota.Token}, Until: host.BootClock() + 600*quota.Second}
	text, err := json.Marshal(map[string]any{"boot": boot, "leases": map[string]quota.Saved{"global": saved}})
	if err != nil {
		t.Fatal(err)
	}
	put(t, o.DataDir, "leases.json", string(text))
}

// A node that is started again and finds no leader goes on with what it had. It
// keeps that for the next start, because no leader can take it back.
func TestResumesWithoutLeader(t *testing.T) {
	up := newUpstream(t)
	b := start(t, func(o *Options) {
		doc := new(text)
		doc.set("rate_limit: {global: {rate: 1000}}\n" + up.provider())
		o.NATSURL, o.Source = "nats://127.0.0.1:1", doc.source
		leaving(t, o)
	})
	waittest.Until(t, "the node to go on with its lease", func() bool {
		resp, _ := b.get("/up/x")
		return resp.StatusCode == http.StatusOK
	})
	if err := b.Stop(t.Context()); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(b.dataFile("leases.json")); errors.Is(err, fs.ErrNotExist) {
		t.Error("the next process has no lease to go on with")
	}
}
