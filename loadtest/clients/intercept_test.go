package clients

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/ethereum/go-ethereum/rpc"
	"github.com/gorilla/websocket"

	"apiproxy.internal/loadtest/e2e"
)

const (
	applicationKey = "application-key-5678"
	tickerToken    = "ticker-token-0123456789abcdef"
)

var onlyTicker = fmt.Sprintf("callers: {ticker: {tokens: [{name: a, sha256: %x}]}}", sha256.Sum256([]byte(tickerToken)))

// interceptor is a running apiproxy intercept. Clients reach it in place of every host.
type interceptor struct {
	*exec.Cmd
	address string
	tls     *tls.Config
}

func startInterceptor(t testing.TB, base, token string, providers ...string) *interceptor {
	dir := t.TempDir()
	if output, err := exec.Command("go", "build", "-C", "../../controlplane", "-o", dir, "./cmd/apiproxy").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	arguments := []string{"intercept", "--listen=127.0.0.1:0", "--dir=.", "--caller-token-file=token", "--proxy", strings.TrimSuffix(base, "/api/")}
	i := &interceptor{Cmd: exec.Command(dir+"/apiproxy", append(arguments, providers...)...)}
	check(t, os.WriteFile(dir+"/token", []byte(token+"\r\n"), 0o600))
	output, err := os.Create(dir + "/log")
	check(t, err)
	defer output.Close()
	i.Dir, i.Stdout, i.Stderr = dir, output, output
	check(t, i.Start())
	t.Cleanup(func() {
		i.Process.Kill()
		i.Wait()
		if text := i.await(t, `(?s).*`); strings.Contains(text, applicationKey) || strings.Contains(text, token) {
			t.Errorf("the log has a secret: %s", text)
		}
	})
	i.address = i.await(t, `127.0.0.1:\d+`)
	authorities, err := os.ReadFile(dir + "/ca.pem")
	check(t, err)
	i.tls = &tls.Config{RootCAs: x509.NewCertPool()}
	i.tls.RootCAs.AppendCertsFromPEM(authorities)
	return i
}

// await returns the first match in the log.
func (i *interceptor) await(t testing.TB, pattern string) string {
	t.Helper()
	for deadline := time.Now().Add(e2e.Patience); ; <-time.After(10 * time.Millisecond) {
		text, _ := os.ReadFile(i.Dir + "/log")
		if match := regexp.MustCompile(pattern).Find(text); match != nil {
			return string(match)
		}
		if time.Now().After(deadline) {
			t.Fatalf("the log lacks %s: %s", pattern, text)
		}
	}
}

func (i *interceptor) dial(context.Context, string, string) (net.Conn, error) {
	return net.Dial("tcp", i.address)
}

func (i *interceptor) client() *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: i.dial, TLSClientConfig: i.tls}}
}

// withoutLeaks fails the test if the provider gets anything that is meant for the proxy.
func withoutLeaks(t *testing.T, next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if head := fmt.Sprint(r.URL, r.Header); regexp.MustCompile(applicationKey + "|" + tickerToken + "|Forwarded").MatchString(head) {
			t.Errorf("the provider got %s", head)
		}
		next(w, r)
	}
}

func TestInterceptedHTTP(t *testing.T) {
	var requests atomic.Int64
	endStream := make(chan struct{})
	base := startNode(t, "zerion", serve(t, withoutLeaks(t, func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		switch r.URL.Path {
		case "/v1/old":
			http.Redirect(w, r, "http://"+r.Host+"/v1/list", http.StatusFound)
		case "/v1/list":
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, `{"links":{"next":"http://%s/v1/events"}}`, r.Host)
		case "/v1/events":
			w.Header().Set("Content-Type", "text/event-stream")
			fmt.Fprint(w, "data: first\n\n")
			w.(http.Flusher).Flush()
			select {
			case <-endStream:
			case <-r.Context().Done():
			}
			fmt.Fprint(w, "data: last\n\n")
		}
	})), onlyTicker)
	i := startInterceptor(t, base, "wrong-token", "api=https://api.zerion.io", "coingecko")
	i.await(t, "api: the proxy refuses the token")
	i.await(t, "coingecko: the proxy has no provider")
	check(t, os.WriteFile(i.Dir+"/token", []byte(tickerToken), 0o600))
	i.await(t, "api: the proxy is ready")
	if requests.Load() != 0 {
		t.Error("a check has reached the provider")
	}

	_, port, _ := net.SplitHostPort(i.address)
	origin := "https://api.zerion.io:" + port
	const fetch = `require("dns").lookup = (_, o, done) => o.all ? done(null, [{address: "127.0.0.1", family: 4}]) : done(null, "127.0.0.1", 4);
fetch(process.argv[1], {headers: {authorization: process.argv[2]}}).then(r => r.text()).then(t => process.stdout.write(t))`
	for _, command := range [][]string{
		{"node", "-e", fetch, origin + "/v1/old", applicationKey},
		{"curl", "-sSL", "-A", "Mozilla/5.0", "--connect-to", "::" + i.address, "-H", "Authorization: " + applicationKey, origin + "/v1/old"},
	} {
		t.Run(command[0], func(t *testing.T) {
			if _, err := exec.LookPath(command[0]); err != nil && os.Getenv("CI") == "" {
				t.Skip(err)
			}
			run := func(variables ...string) string {
				client := exec.Command(command[0], command[1:]...)
				client.Env = append(variables, "PATH="+os.Getenv("PATH"))
				output, _ := client.Output()
				return string(output)
			}
			equal(t, "without the authority", run(), "")
			i.await(t, "may not trust the certificate")
			equal(t, "with it", run("CURL_CA_BUNDLE="+i.Dir+"/ca.pem", "NODE_EXTRA_CA_CERTS="+i.Dir+"/ca.pem"), `{"links":{"next":"`+origin+`/api/v1/events"}}`)
		})
	}
	for header, want := range map[string]string{"": base, `https://a"b`: "/api/", "javascript:x": base} {
		request, _ := http.NewRequest(http.MethodGet, base+"v1/list", nil)
		request.Header = http.Header{"X-Proxy-Token": {tickerToken}, "X-Forwarded-Origin": {header}}
		response, err := http.DefaultClient.Do(request)
		check(t, err)
		body, _ := io.ReadAll(response.Body)
		equal(t, "another caller's link", string(body), `{"links":{"next":"`+want+`v1/events"}}`)
	}

	stream, err := i.client().Get(origin + "/api/v1/events")
	check(t, err)
	_, err = io.CopyN(io.Discard, stream.Body, int64(len("data: first\n\n")))
	check(t, err)
	check(t, i.Process.Signal(syscall.SIGTERM))
	for conn, err := net.Dial("tcp", i.address); err == nil; conn, err = net.Dial("tcp", i.address) {
		conn.Close()
		<-time.After(10 * time.Millisecond)
	}
	close(endStream)
	rest, _ := io.ReadAll(stream.Body)
	equal(t, "the stream after SIGTERM", string(rest), "data: last\n\n")
	check(t, i.Wait())
}

type fixedHead struct{}

func (fixedHead) BlockNumber() string { return "0x2a" }

func TestInterceptedWebSocket(t *testing.T) {
	server := rpc.NewServer()
	check(t, server.RegisterName("eth", fixedHead{}))
	base := startNode(t, "alchemy-free", serve(t, withoutLeaks(t, server.WebsocketHandler(nil).ServeHTTP)), onlyTicker)
	i := startInterceptor(t, base, tickerToken, "api=https://eth-mainnet.g.alchemy.com")
	dialer := rpc.WithWebsocketDialer(websocket.Dialer{NetDialContext: i.dial, TLSClientConfig: i.tls})
	client, err := rpc.DialOptions(t.Context(), "wss://eth-mainnet.g.alchemy.com/v2/"+applicationKey, dialer)
	check(t, err)
	defer client.Close()
	if head, err := ethclient.NewClient(client).BlockNumber(t.Context()); head != 42 {
		t.Errorf("got %d, %v", head, err)
	}
}

// BenchmarkIntercept alternates small hits at a node and through the command, and compares their medians.
func BenchmarkIntercept(b *testing.B) {
	upstream := serve(b, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"bitcoin":{"usd":1}}`) }))
	base := startNode(b, "coingecko", upstream, onlyTicker, "rate_limit: {global: null, per_ip: null}")
	i := startInterceptor(b, base, tickerToken, "api=https://api.coingecko.com")
	measure := func(client *http.Client, url string) time.Duration {
		start := time.Now()
		response, err := client.Get(url)
		if err != nil || response.StatusCode != 200 {
			b.Fatal(response, err)
		}
		io.Copy(io.Discard, response.Body)
		return time.Since(start)
	}
	client := i.client()
	var direct, intercepted []time.Duration
	for b.Loop() {
		direct = append(direct, measure(http.DefaultClient, base+"ping?proxy_token="+tickerToken))
		intercepted = append(intercepted, measure(client, "https://api.coingecko.com/ping"))
	}
	slices.Sort(direct)
	slices.Sort(intercepted)
	b.ReportMetric((intercepted[b.N/2]-direct[b.N/2]).Seconds()*1000, "added-ms")
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", i.Process.Pid))
	if peak := regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status); peak != nil {
		kilobytes, _ := strconv.ParseFloat(string(peak[1]), 64)
		b.ReportMetric(kilobytes/1000, "peak-MB")
	}
}
