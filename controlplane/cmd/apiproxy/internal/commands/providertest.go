package commands

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/cli"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
)

const (
	testTimeout = time.Minute
	maxTested   = 1 << 20 // bytes of the response that are read
	maxQuoted   = 300     // and shown
)

// testFlags are the flags of providers test.
type testFlags struct{ proxy, path, data, tokenFile string }

// verdict is the result of providers test.
type verdict struct {
	Problem   string `json:"problem"` // key, host, plan, provider, proxy or request; empty = none
	Advice    string `json:"advice,omitempty"`
	Caveat    string `json:"caveat,omitempty"` // why a good key may have been rejected
	Status    int    `json:"status"`
	Said      string `json:"said,omitempty"` // by the provider or the node
	RequestID string `json:"request_id"`

	KeyMissing bool `json:"key_missing"` // The node had no key to send.
	comparison
}

func (a *app) testProvider() *cobra.Command {
	var f testFlags
	cmd := &cobra.Command{
		Use: "test NAME", Short: "Check a provider's key, host and plan by sending a low-cost request through a node", Args: words(1, 1),
		Long: "The request uses the node's API key and counts against the quota. If the provider reports the key's limits\n" +
			"(which may take a second request), test compares them with the plan and suggests the matching preset.",
		Example: "  apiproxy providers test coingecko\n  apiproxy providers test weather --path /v1/today", ValidArgsFunction: a.completeProvider,
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.path != "" && f.path[0] != '/' {
				return misuse("--path must begin with /")
			}
			return a.withConfig(cmd.Context(), func(c *client.Client, doc *config.Document, _ uint64) error {
				if err := checkProvider(doc, args[0]); err != nil {
					return err
				}
				p := doc.Providers[args[0]]
				v, err := a.test(cmd.Context(), c, doc, args[0], f)
				if err != nil {
					return err
				}
				return a.showVerdict(args[0], &p, v)
			})
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.path, "path", "", "request `PATH` and query, without the provider's prefix; default: a low-cost endpoint, for providers in the catalog")
	flags.StringVarP(&f.data, "data", "d", "", "JSON `BODY` to POST")
	flags.StringVar(&f.proxy, "proxy", "", "`URL` of a node or of the load balancer; default: the address of a live node")
	flags.StringVar(&f.tokenFile, "caller-token-file", "", "`FILE` with a caller's token; alternatively, set "+cli.EnvName("caller-token"))
	return cmd
}

func (a *app) test(ctx context.Context, c *client.Client, doc *config.Document, name string, f testFlags) (verdict, error) {
	p := new(doc.Providers[name])
	usual, known := probeFor(name, p)
	cheap := usual
	if f.path != "" || f.data != "" {
		cheap = probe{target: f.path, header: cheap.header}
	} else if !known {
		return verdict{}, misuse("%s has no default test request; specify one with --path, or --data for JSON-RPC", name)
	}
	if f.proxy == "" {
		state, err := c.Status(ctx)
		if err != nil {
			return verdict{}, err
		}
		live := slices.IndexFunc(state.Value.Nodes, func(n status.Node) bool { return n.State == status.Live })
		if live < 0 {
			return verdict{}, errors.New("no live nodes; see apiproxy nodes")
		}
		f.proxy = "http://" + state.Value.Nodes[live].Address
	}
	response, text, err := a.sendProbe(ctx, p, cheap, f)
	if err != nil {
		return verdict{}, err
	}
	v := judge(p, doc.ProviderAccounts(name), cheap, response, text)
	if v.Problem != "" && v.Problem != "plan" {
		return v, nil
	}
	stated := newStatement(doc, name, usual, response.Header)
	if target := stated.probe.account; target != "" && target != cheap.target {
		response, text, err = a.sendProbe(ctx, p, probe{target: target, header: cheap.header}, testFlags{proxy: f.proxy, tokenFile: f.tokenFile})
	}
	if err == nil { // the verdict holds without the limits
		stated.readBody(response, text)
	}
	v.comparison = stated.compare()
	return v, nil
}

// sendProbe sends a request to a provider through the node at f.proxy.
func (a *app) sendProbe(ctx context.Context, p *config.Provider, cheap probe, f testFlags) (*http.Response, []byte, error) {
	token, err := cli.Secret("caller-token", f.tokenFile, a.Lookup)
	if err != nil {
		return nil, nil, err
	}
	method, body := cheap.request(f.data)
	target := strings.TrimSuffix(f.proxy, "/") + strings.TrimSuffix(p.Prefix, "/") + cheap.target
	r, err := http.NewRequestWithContext(ctx, method, target, strings.NewReader(body))
	if err != nil {
		return nil, nil, misuse("--proxy and --path do not form a valid URL; use --proxy http://HOST:PORT")
	}
	r.Header.Set("Accept", "application/json")
	r.Header.Set("Cache-Control", "no-cache")
	r.Header.Set("X-Proxy-Show-Limits", "1")
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	if field, value, found := strings.Cut(cheap.header, ": "); found {
		r.Header.Set(field, value)
	}
	if token != "" {
		r.Header.Set("X-Proxy-Token", token)
	}
	response, text, err := a.sendToNode(r)
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return nil, nil, fmt.Errorf("cannot verify the node at %s: %w; pass its CA certificate with --tls-ca FILE, and check the certificate's host names and expiry", r.URL.Host, err)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("no response from the node at %s: %w; specify a node or the load balancer with --proxy URL", r.URL.Host, err)
	}
	return response, text, nil
}

// sendToNode has a client of its own, so that the controller's token cannot reach a provider.
func (a *app) sendToNode(r *http.Request) (*http.Response, []byte, error) {
	authorities, err := cli.ClientTLS("tls", a.settings.tlsCA, "", "")
	if err != nil {
		return nil, nil, err
	}
	direct := &http.Client{
		Timeout: testTimeout, Transport: &http.Transport{TLSClientConfig: authorities, DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	response, err := direct.Do(r)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return nil, nil, failed.Err // without the query
	} else if err != nil {
		return nil, nil, err
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(io.LimitReader(response.Body, maxTested))
	return response, text, err
}

// judge says whose fault a response is, and what to do.
func judge(p *config.Provider, accounts []config.ResolvedAccount, cheap probe, r *http.Response, text []byte) verdict {
	v := verdict{Status: r.StatusCode, RequestID: r.Header.Get("X-Proxy-Request-ID")}
	var body struct {
		ErrorType string `json:"error_type"`
		Detail    string
		Error     any
	}
	_ = json.Unmarshal(text, &body) // any other body has none of these
	said := strings.Join(strings.Fields(string(text)), " ")
	cached := r.Header.Get("Cache-Status")
	isRefusal, hint := nodesText(r.Header)
	switch {
	case v.RequestID == "":
		v.Problem, v.Advice = "proxy", "this response is not from a node; check --proxy"
	case isRefusal && body.ErrorType != "" && strings.HasPrefix(r.Header.Get("Content-Type"), "application/problem+json"):
		v.Problem, v.Advice = judgeRefusal(p, body.ErrorType, body.Detail)
		v.KeyMissing = lacksKey(body.ErrorType, body.Detail)
		v.Advice += newKeyAdvice(accounts, body.Detail)
		// The node knows more than the error type says. A loopback address may be intended, though.
		if strings.Contains(body.Detail, "unless that is intended") {
			v.Advice += "; " + body.Detail
		} else if strings.Contains(body.Detail, "proxy.egress_proxy") || strings.Contains(body.Detail, "hosts entry") {
			v.Advice = body.Detail
		}
		said = body.Detail
	case r.Header.Get("X-Degraded") == "spare":
		v.Problem, v.Advice = "provider", "the first account could not serve, and the spare that did is behind its chain; see apiproxy status"
	case r.Header.Get("X-Degraded") != "":
		v.Problem, v.Advice = "provider", "the provider failed or its quota is exhausted, so a cached response was served instead; see apiproxy explain "+v.RequestID
	case strings.Contains(cached[strings.LastIndexByte(cached, ',')+1:], "; hit"):
		v.Problem, v.Advice = "request", "the response came from the cache, so the key was not tested; choose another --path"
	case r.StatusCode/100 == 2 && body.Error == nil && strings.Contains(said, cheap.want) && !strings.Contains(r.Header.Get("Content-Type"), "html"):
		return v
	default:
		v.Problem, v.Advice = judgeProvider(p, r.StatusCode, strings.ToLower(said))
		v.Advice = cmp.Or(hint, v.Advice)
		isInvalid := cheap.badKey != "" && strings.Contains(said, cheap.badKey)
		if v.Problem == "key" && cheap.caveat != "" && !isInvalid {
			v.Advice += "; " + cheap.caveat
			v.Caveat = cheap.caveat
		}
	}
	v.Said = strings.ToValidUTF8(said[:min(len(said), maxQuoted)], "")
	return v
}

// nodesText tells the node's own text from a provider's, which can look the same.
func nodesText(h http.Header) (isRefusal bool, hint string) {
	generated, hints := h.Get("X-Proxy-Generated"), h.Values("X-Proxy-Hint")
	if generated == "hint" && len(hints) > 0 {
		hint = hints[len(hints)-1] // The node's line follows the provider's.
	}
	return generated == "response", hint
}

// newKeyAdvice names the command that ends a refusal which a new key has inherited from the old one.
// The operator will copy it, so it has only names from the configuration.
func newKeyAdvice(accounts []config.ResolvedAccount, detail string) string {
	const advice = "; if a new key has quota left, run apiproxy accounts "
	before, after, found := strings.Cut(detail, " of account ")
	named, _, _ := strings.Cut(after, " ")
	account, window := "PROVIDER/ACCOUNT", "WINDOW"
	for _, a := range accounts {
		// The commands do not take a shared account's own name.
		if a.Name == strings.TrimSuffix(named, ",") && strings.Contains(a.Name, "/") {
			account = a.Name
		}
		for _, w := range a.Windows {
			if strings.HasSuffix(before, " "+w.Of) {
				window = w.Of
			}
		}
	}
	switch {
	case !found:
	case strings.Contains(detail, " is closed"):
		return advice + "resume " + account
	case strings.Contains(detail, " left, resets "):
		return advice + "used " + account + " " + window + " UNITS"
	}
	return ""
}

// lacksKey tells a missing or disabled key from a rejected one. Nodes report both with the same error type.
func lacksKey(errorType, detail string) bool {
	return errorType == "credential_missing" && !strings.Contains(detail, "the provider has rejected")
}

func judgeRefusal(p *config.Provider, errorType, detail string) (problem, advice string) {
	switch errorType {
	case "credential_missing":
		if !lacksKey(errorType, detail) {
			return "key", "the provider has rejected " + cmp.Or(keyPlace(p), "the accounts' keys") + "; see apiproxy keys"
		}
		return "key", "the node's key is missing or disabled; see apiproxy keys, and set " + cmp.Or(keyPlace(p), "the accounts' keys") + " on the node"
	case "timeout", "connection_refused", "connect_failure", "connection_broken", "ssl_error", "loop":
		return "host", "the node gets no response from " + p.Upstream + "; check upstream, and run dataplane --diagnose on the node"
	case "rate_limit", "over_plan":
		return "plan", "the request exceeded a rate limit or quota in the proxy; see apiproxy accounts and apiproxy limits"
	case "circuit_breaker":
		return "provider", "its circuit breaker is open; see apiproxy breaker"
	case "unauthorized", "forbidden":
		return "proxy", "the node denied access to this caller; pass a token with --caller-token-file, and check proxy.allowed_ips"
	}
	return "proxy", "the node refused the request; see " + errorType + " in docs/errors.md"
}

// judgeProvider goes by words too: some providers report every error with 200 or 400.
func judgeProvider(p *config.Provider, code int, said string) (problem, advice string) {
	has := func(words ...string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(said, w) })
	}
	switch {
	case code >= 500:
		return "provider", "the provider returned a server error; try again later"
	case has("root url"): // CoinGecko has one host for Demo keys and one for paid keys
		return "host", "the key belongs to another host or plan of this provider; choose its preset with apiproxy providers set NAME preset=PRESET"
	case code == http.StatusPaymentRequired, code == http.StatusTooManyRequests, code != http.StatusUnauthorized && has("limit", "quota", "credit", "upgrade", "not enabled"):
		return "plan", "the provider's quota is exhausted, or the plan does not cover this request; compare apiproxy accounts with the provider's dashboard"
	case code == http.StatusUnauthorized, code == http.StatusForbidden, has("api key", "api_key", "apikey", "access key", "authenticat", `"expired"`, `"disabled"`):
		return "key", "the provider rejected the key; check " + cmp.Or(keyPlace(p), "auth and the accounts' keys") + " on the node"
	case code == http.StatusNotFound, code/100 == 3, has("<html"):
		return "host", p.Upstream + " does not serve this API path; check upstream and --path"
	}
	return "request", "the provider rejected this request; try another with --path"
}

func (a *app) showVerdict(name string, p *config.Provider, v verdict) error {
	err := a.show(encode(v), func(t *table) {
		if v.Problem != "" {
			t.line("%s has a problem (%s): %s.", name, v.Problem, v.Advice)
			t.line("Status %d: %s", v.Status, v.Said)
		} else {
			t.line("%s works: status %d from the provider.", name, v.Status)
		}
		if v.Problem == "" && p.Plan == "" && p.Accounts == nil {
			t.line("It has no plan, so no daily or monthly quota is enforced.")
		}
		v.draw(t)
	})
	if err == nil && v.Problem != "" {
		return end(Failed)
	}
	return err
}
