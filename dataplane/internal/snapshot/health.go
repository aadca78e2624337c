package snapshot

import (
	"apiproxy.internal/dataplane/internal/upstream"
	"apiproxy.internal/dataplane/internal/upstream/selection"
)

func (p *Plan) usedServers() []*upstream.Server {
	if p.HasServers() {
		return p.Servers
	}
	return []*upstream.Server{p.Server}
}

// Unresponsive returns for how many milliseconds each upstream has been hanging.
func (p *Plan) Unresponsive(now int64) (byName map[string]int64) {
	for _, s := range p.usedServers() {
		lasted, hangs := s.Health.Silence.Hang(now)
		if !hangs {
			continue
		}
		if byName == nil {
			byName = map[string]int64{}
		}
		byName[s.Name] = lasted.Milliseconds()
	}
	return byName
}

// DoubtfulSpares names the upstreams whose trust is selection.Doubtful.
func (p *Plan) DoubtfulSpares(now int64) (names []string) {
	for i, s := range p.Servers {
		u := selection.Upstream{IsSpare: i > 0, Breaker: s.Breaker.State(now), Last: s.Health.Last(now)}
		if u.Trust() == selection.Doubtful {
			names = append(names, s.Name)
		}
	}
	return names
}
