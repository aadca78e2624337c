package untrusted

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/cluster"
	"apiproxy.internal/loadtest/internal/rig"
)

// The manual's caller may use its one provider, and neither another network of that account nor another provider.
func TestRecipeOfTheManual(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/caller-rules.md")
	rig.Must(t, err)
	recipe := string(regexp.MustCompile("(?s)## Code that you do not trust.*?```yaml\n(.*?)```").FindSubmatch(page)[1])
	e2e.Virtual(t, func(t *testing.T) {
		// The cluster leads alchemy and coingecko to its fake provider.
		yaml := strings.Replace(recipe, "  alchemy: {preset: alchemy-payg}\n", fmt.Sprintf(`
  alchemy: {preset: alchemy-payg, accounts: {default: {use: main}}}
  base: {preset: alchemy-payg, upstream: %q, accounts: {default: {use: main}}}
  coingecko: {preset: coingecko-demo}
accounts: {main: {keys: [{value_env: ALCHEMY_API_KEY}]}}
`, e2e.NewServer(t, new(provider)).URL), 1)
		if yaml == recipe {
			t.Fatal("the recipe has another provider")
		}
		c := e2e.Start(t, 1, yaml, func(o *cluster.Options) {
			o.Lookup = func(name string) (string, bool) { return token, name == "PLUGIN_TOKEN" }
		})
		read, write := call("1", "eth_call"), call("1", "eth_sendRawTransaction")
		for _, r := range []request{
			req("POST", "/alchemy", write), req("POST", "/base", write), req("POST", "/base", read), get("/coingecko/api/v3/ping"),
			req("POST", "/alchemy", read),
		} {
			response, err := c.Client.Try(r.method, c.URL(0)+r.target, r.body, "X-Proxy-Token", token)
			rig.Must(t, err)
			want := http.StatusForbidden
			if r.target == "/alchemy" && r.body == read {
				want = http.StatusOK
			}
			if response.Status != want {
				t.Errorf("%v: %d %s", r, response.Status, response.Body)
			}
		}
	})
}
