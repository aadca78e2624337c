package browser

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/chromedp/cdproto/fetch"
	"github.com/chromedp/chromedp"

	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/testkit"
)

// Where people have tokens of their own, the browser asks for name and token once. The
// page then stays live, and its forms need no other token.
func TestLogin(t *testing.T) {
	t.Parallel()
	b := browser(t)
	dir := t.TempDir()
	tokens := filepath.Join(dir, "tokens")
	testkit.Must(t, os.WriteFile(tokens, []byte("anna admin anna-0123456789abcdef\n"), 0o600))
	c := rig.NewForTest(t, rig.Options{}, 1, 0).Controllers[0]
	c.Flags = []string{"--tokens-file", tokens}
	testkit.Must(t, c.Start())
	t.Cleanup(func() { testkit.Must(t, c.Stop()) })
	address := c.Addr

	p, err := b.Open("about:blank", Screen{})
	testkit.Must(t, err)
	defer p.Close()
	asked := make(chan struct{}, 100)
	testkit.Must(t, chromedp.Listen(p.ctx, func(event any) {
		switch e := event.(type) {
		case *fetch.EventRequestPaused:
			go func() { _ = p.do(set(fetch.ContinueRequest, fetch.ContinueRequestParams{RequestID: e.RequestID})) }()
		case *fetch.EventAuthRequired:
			asked <- struct{}{}
			go func() {
				_ = p.do(set(fetch.ContinueWithAuth, fetch.ContinueWithAuthParams{RequestID: e.RequestID, AuthChallengeResponse: &fetch.AuthChallengeResponse{
					Response: fetch.AuthChallengeResponseResponseProvideCredentials, Username: "anna", Password: "anna-0123456789abcdef",
				}}))
			}()
		}
	}))
	handle := true
	testkit.Must(t, p.do(set(fetch.Enable, fetch.EnableParams{HandleAuthRequests: &handle}), chromedp.Navigate("http://"+address+"/status")))

	result, err := p.ChangeLimit("zerion", "250", "400", Change{})
	testkit.Must(t, err)
	if result != "Applied on 0 of 0 nodes, revision 2." {
		t.Errorf("the form says %q", result)
	}
	testkit.Must(t, p.WaitLimit("zerion", "of 250/s"))
	testkit.Must(t, p.Wait("the author", `document.querySelector("#summary [data-f=author]").textContent === "anna"`))
	if len(asked) != 1 {
		t.Errorf("the browser has asked %d times", len(asked))
	}
}
