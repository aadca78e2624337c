package features

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
)

// startWithTokenBudget starts three nodes with smallBudget. Their provider responds after latency.
func startWithTokenBudget(t *testing.T, latency time.Duration) *e2e.Cluster {
	t.Helper()
	provider := e2e.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(latency) // virtual
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"usage":{"prompt_tokens":10,"completion_tokens":90}}`)
	}))
	return e2e.Start(t, 3, fmt.Sprintf(smallBudget, provider.URL), e2e.Controlled)
}

func expectChat(t *testing.T, c *e2e.Cluster, node, maxTokens, wantStatus int, wantText string) {
	t.Helper()
	body := fmt.Sprintf(`{"max_tokens":%d}`, maxTokens)
	got, err := c.Client.Try("POST", c.URL(node)+"/ai/chat/completions", body, "X-Proxy-Max-Wait", "0")
	if err != nil {
		t.Error(err)
	}
	if got.Status != wantStatus || !strings.Contains(got.Body, wantText) {
		t.Errorf("%s at node %d: got %d %s, want %d with %q", body, node, got.Status, got.Body, wantStatus, wantText)
	}
}

func TestRefusalNamesTheUnavailableController(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		c := startWithTokenBudget(t, 5*time.Second)
		var inFlight sync.WaitGroup
		inFlight.Go(func() { expectChat(t, c, 0, 40_000, http.StatusOK, "") })
		time.Sleep(2 * time.Second) // virtual
		expectChat(t, c, 1, 20_000, http.StatusTooManyRequests, "requests in flight have reserved")
		c.CrashController()
		inFlight.Wait()
		for _, maxTokens := range []int{20_000, 64_000} {
			expectChat(t, c, 1, maxTokens, http.StatusTooManyRequests, "the controller is unavailable")
		}
		rig.Must(t, c.StartController())
		time.Sleep(20 * time.Second) // virtual
		expectChat(t, c, 1, 20_000, http.StatusOK, "")
	})
}

func TestRefusalNamesTheRestore(t *testing.T) {
	e2e.Virtual(t, func(t *testing.T) {
		c := startWithTokenBudget(t, 0)
		data := filepath.Join(c.Dir, "controller")
		c.CrashController()
		rig.Must(t, os.CopyFS(data+".backup", os.DirFS(data)))
		rig.Must(t, c.StartController())
		time.Sleep(20 * time.Second) // virtual
		expectChat(t, c, 0, 100, http.StatusOK, "")
		c.CrashController()
		rig.Must(t, os.RemoveAll(data))
		rig.Must(t, os.Rename(data+".backup", data))
		rig.Must(t, c.StartController())
		time.Sleep(8 * time.Second) // virtual
		expectChat(t, c, 0, 30_000, http.StatusTooManyRequests, "restored or empty data, and waits for earlier nodes to report their use of budget/anonymous/ai/month; wait ")
		time.Sleep(15 * time.Second) // virtual
		expectChat(t, c, 0, 30_000, http.StatusOK, "")
	})
}
