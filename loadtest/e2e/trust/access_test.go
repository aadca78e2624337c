package trust

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
)

func TestDefaults(t *testing.T) {
	for _, controllers := range []int{1, 3} {
		t.Run(fmt.Sprint(controllers, " controllers"), func(t *testing.T) {
			e2e.Slow(t)
			l := startLab(t, controllers, true)
			l.tryActions()
			l.rotateSecrets()
			l.tryThefts()
			l.wantEachRevisionInTheAudit()
			rig.Must(l.t, l.Stop())
			if leaks := l.search(); leaks != nil {
				t.Errorf("these secrets have leaked: %v", leaks)
			}
		})
	}
}

var pathParameter = regexp.MustCompile(`\{\w+\}`)

func (l *lab) tryActions() {
	for _, a := range actions {
		for _, who := range everyone {
			want := slices.Contains(a.permitted, who)
			check := func(attempt string, got bool) {
				if got != want {
					l.t.Errorf("%s, %s: %s is permitted: %v", a.text, attempt, who, got)
				}
			}
			for _, request := range a.api {
				// The unknown parameter ends a permitted write before it changes anything.
				harmless := pathParameter.ReplaceAllString(request, "1") + "?unknown"
				for _, controller := range l.Controllers {
					check(request, l.isServed(who, controller.URL(), harmless))
				}
			}
			for _, request := range a.proxy {
				check(request, l.statusOf(who, l.Nodes[0].URL(), request) == http.StatusOK)
			}
			for _, request := range a.adminPort {
				check(request, l.isServed(who, "http://"+l.adminPort, request))
			}
			for _, s := range a.subjects {
				check(fmt.Sprint(s), l.mayUse(who, s))
			}
		}
	}
}

// isServed reports whether a request gets past the checks of its sender. 429 is for a wrong token.
func (l *lab) isServed(who party, base, request string) bool {
	refusals := []int{http.StatusUnauthorized, http.StatusForbidden, http.StatusTooManyRequests}
	return !slices.Contains(refusals, l.statusOf(who, base, request))
}

func (l *lab) statusOf(who party, base, request string) int {
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(l.t.Context(), method, base+path, nil)
	rig.Must(l.t, err)
	isAPI := slices.ContainsFunc(l.Controllers, func(c *rig.Server) bool { return c.URL() == base })
	// A wrong token costs a second at the API, so the rotation tries those.
	if token := l.tokenOf(who); token != "" && (!isAPI || (who != caller && who != node)) {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	if base == l.Nodes[0].URL() { // The node trusts this header, so the party is on another machine.
		r.Header.Set("X-Forwarded-For", "192.0.2.1")
	}
	if who == webPage { // To the browser, a page after DNS rebinding is the server's own.
		r.Host = "rebound.example.com"
		r.Header.Set("User-Agent", "Mozilla/5.0")
		if method != http.MethodGet {
			r.Header.Set("Origin", "http://"+r.Host)
		}
	}
	status, _ := l.do(r)
	return status
}

func (l *lab) mayUse(who party, s subject) bool {
	conn, err := l.logIn(l.natsURLs[0], l.tokenOf(who))
	if err != nil {
		return false
	}
	defer conn.Close()
	if s.subscribe {
		_, err = conn.SubscribeSync(s.text)
	} else {
		err = conn.Publish(s.text, nil)
	}
	rig.Must(l.t, errors.Join(err, conn.Flush()))
	return !errors.Is(conn.LastError(), nats.ErrPermissionViolation)
}

func (l *lab) logIn(url, secret string) (*nats.Conn, error) {
	quiet := nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})
	return nats.Connect(url, nats.UserInfo(guest, secret), nats.NoReconnect(), nats.Timeout(e2e.Patience), quiet)
}

func (l *lab) wantEachRevisionInTheAudit() {
	audit := l.call(http.MethodGet, "/api/v1/audit", "")
	revisions := regexp.MustCompile(`"revision":\d+,`).FindAllString(l.call(http.MethodGet, "/api/v1/config/revisions", ""), -1)
	if len(revisions) < 2 {
		l.t.Errorf("there are only the revisions %v", revisions)
	}
	for _, revision := range revisions {
		if !strings.Contains(audit, revision) {
			l.t.Errorf("the audit lacks %s", revision)
		}
	}
}
