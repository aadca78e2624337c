//go:build docker

package docker

import (
	"slices"
	"strings"
)

// typos runs make apply after mistakes in .env.
func (s *stack) typos() {
	s.refusedApply("^LB_METHOD=.*", "LB_METHOD=leastconn", "use least_conn")
	s.refusedApply("^ZERION_API_KEY=", "ZERION_APIKEY=", "ZERION_API_KEY is in use")
	s.refusedApply("^COINGECKO_PLAN=.*", "COINGECKO_PLAN=coingecko-dmeo", "COINGECKO_PLAN does not name a preset")
	s.portInUse()
}

// portInUse lets a container of no stack hold the port.
func (s *stack) portInUse() {
	port := freePort(s.t)
	holder := s.run("docker", "run", "-d", "-p", "127.0.0.1:"+port+":1", imageWithCurl, "sleep", "600")
	defer s.try("docker", "rm", "-f", strings.TrimSpace(holder))
	own := *s
	own.env = slices.DeleteFunc(slices.Clone(s.env), func(v string) bool { return strings.HasPrefix(v, "PROXY_PORT_80=") })
	own.refusedApply("^PROXY_PORT_80=.*", "PROXY_PORT_80="+port, "nginx-lb cannot listen on")
}

// refusedApply edits .env for one run of make apply, which must name the cause and replace nothing.
func (s *stack) refusedApply(pattern, replacement, cause string) {
	s.t.Helper()
	defer s.write(".env", s.read(".env"))
	before := s.containers()
	s.edit(".env", pattern, replacement)
	out := s.follow("! make apply 2>&1")
	s.t.Log(out)
	if !strings.Contains(out, cause) || !strings.Contains(out, "Nothing was changed") || !slices.Equal(s.containers(), before) {
		s.t.Fatalf("after %s, want %q and the same containers", replacement, cause)
	}
}

func (s *stack) wantNoWarning(out string) {
	s.t.Helper()
	if strings.Contains(out, "warning: ") || strings.Contains(out, "discards") || strings.Contains(out, "cannot check") || strings.Contains(out, "NOT tested") {
		s.t.Errorf("a good run has a warning:\n%s", out)
	}
}

// endAllServed is end for a load within all limits.
func (l *load) endAllServed() {
	l.t.Helper()
	l.end(1)
	if l.limited > 0 {
		l.t.Errorf("%d requests got 429 within the limits", l.limited)
	}
}
