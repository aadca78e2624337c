package commands

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"apiproxy.internal/shared/config"
)

// maxStated is the highest limit that a window can have, in units.
const maxStated = 1e12

// statement is what a provider has stated about the limits of the key that providers test has used.
type statement struct {
	doc      *config.Document
	provider string
	probe    probe
	label    string                  // of the account, if the node names it
	account  *config.ResolvedAccount // nil without a plan, or if one of several has responded
	limits   map[string]config.Units // by window
	absent   []string                // windows whose counter was missing beside another one
}

// comparison is how the configuration compares with a statement.
type comparison struct {
	Limits        []statedLimit `json:"limits,omitempty"` // those that differ from the plan
	Preset        string        `json:"preset,omitempty"`
	PresetCommand string        `json:"preset_command,omitempty"` // empty if its plan is in use
	// Unstated names the windows whose counter was absent while another arrived.
	Unstated []string `json:"unstated,omitempty"`
	// UnknownAccount says that limits were stated for one of several accounts.
	UnknownAccount bool `json:"unknown_account,omitempty"`
}

type statedLimit struct {
	Window     string       `json:"window"`
	Stated     config.Units `json:"stated"`
	Configured config.Units `json:"configured"`
	Command    string       `json:"command,omitempty"` // adopts a higher limit
}

// newStatement reads the counters of a response: those of the account's plan, or else those of
// the vendor's presets.
func newStatement(doc *config.Document, provider string, usual probe, header http.Header) *statement {
	s := &statement{doc: doc, provider: provider, probe: usual, label: header.Get("X-Provider-Account"), limits: map[string]config.Units{}}
	accounts := doc.ProviderAccounts(provider)
	i := slices.IndexFunc(accounts, func(a config.ResolvedAccount) bool { return len(accounts) == 1 || a.Label == s.label })
	if i >= 0 {
		s.account = &accounts[i]
		s.readCounters(s.account.Rules, header)
		s.findAbsentCounters(header)
		s.useProbeOfAccount()
	}
	if len(s.limits) == 0 {
		for _, plan := range s.vendorPlans() {
			s.readCounters(plan, header)
		}
	}
	return s
}

// useProbeOfAccount takes the account's usage probe, if a request through a node can stand in for it.
func (s *statement) useProbeOfAccount() {
	u := s.account.Usage
	if u == nil || u.Limit == "" || u.Auth != nil || s.probe.account != "" {
		return
	}
	if target, found := strings.CutPrefix(u.URL, cmp.Or(s.account.Upstream, s.doc.Providers[s.provider].Upstream)+"/"); found {
		s.probe.account, s.probe.limits = "/"+target, map[string]string{u.Window: u.Limit}
	}
}

// vendorPlans are the plans of the vendor's presets, by preset.
func (s *statement) vendorPlans() map[string]*config.Plan {
	plans := map[string]*config.Plan{}
	for _, preset := range config.Catalog() {
		if vendorOf(preset) != s.probe.vendor {
			continue
		}
		_, plan, _ := presetWithPlan(preset) // a test reads them all
		if plan != nil {
			plans[preset] = plan
		}
	}
	return plans
}

func (s *statement) readCounters(plan *config.Plan, header http.Header) {
	for _, c := range plan.Counters {
		// With a condition the field may describe another quota.
		if c.When == nil || slices.Contains(c.When.Is.Texts(), header.Get(c.When.At)) {
			s.note(c.Window, header.Get(c.Limit))
		}
	}
}

// findAbsentCounters notes the windows that the contract may not have.
func (s *statement) findAbsentCounters(header http.Header) {
	for _, w := range s.account.Windows {
		isExpected, hasArrived := false, false
		for _, c := range s.account.Rules.Counters {
			if c.Window == w.Of && c.Limit != "" {
				isExpected = isExpected || c.When == nil
				hasArrived = hasArrived || header.Get(c.Limit) != ""
			}
		}
		if isExpected && !hasArrived && len(s.limits) > 0 {
			s.absent = append(s.absent, w.Of)
		}
	}
}

// readBody reads the response to probe.account, unless it is that of another account.
func (s *statement) readBody(r *http.Response, body []byte) {
	if r.StatusCode != http.StatusOK || r.Header.Get("X-Provider-Account") != s.label {
		return
	}
	for window, path := range s.probe.limits {
		value := json.RawMessage(body)
		for name := range strings.SplitSeq(path, ".") {
			var level map[string]json.RawMessage
			_ = json.Unmarshal(value, &level) // anything else has no such field
			value = level[name]
		}
		s.note(window, strings.Trim(string(value), `"`))
	}
}

func (s *statement) note(window, text string) {
	limit, err := strconv.ParseFloat(text, 64)
	if err == nil && limit >= 1 && limit <= maxStated {
		s.limits[window] = config.Units(limit) * config.Unit
	}
}

func (s *statement) compare() comparison {
	c := comparison{Preset: s.preset()}
	if s.account == nil && s.doc.Providers[s.provider].Accounts != nil {
		c.UnknownAccount = len(s.limits) > 0
		return c
	}
	if c.Preset != "" && (s.account == nil || s.account.Plan != c.Preset) {
		c.PresetCommand = s.presetCommand(c.Preset)
	}
	if s.account == nil {
		return c
	}
	prefix := s.provider + "/"
	if len(s.doc.Providers[s.provider].Accounts) > 1 {
		prefix += s.account.Label + "/"
	}
	for _, w := range s.account.Windows {
		name := prefix + w.Of
		limit := statedLimit{Window: w.Of, Stated: s.limits[w.Of], Configured: w.Limit}
		if limit.Stated > w.Limit {
			limit.Command = "apiproxy limits set " + name + " " + limit.Stated.String()
		}
		if limit.Stated == 0 && slices.Contains(s.absent, w.Of) {
			c.Unstated = append(c.Unstated, name)
		}
		if limit.Stated > 0 && limit.Stated != w.Limit {
			c.Limits = append(c.Limits, limit)
		}
	}
	return c
}

// preset is the one whose days and months have the stated limits, if possible the one in use.
// Shorter windows do not tell: several tiers have the same rate.
func (s *statement) preset() (fitting string) {
	plans := s.vendorPlans()
	for _, preset := range slices.Sorted(maps.Keys(plans)) {
		equal, different := false, false
		for name, w := range plans[preset].Windows {
			if stated := s.limits[name]; stated > 0 && (w.Per == config.PerMonth || w.Per.Length() >= 24*time.Hour) {
				equal, different = equal || stated == w.Limit, different || stated != w.Limit
			}
		}
		if equal && !different && (fitting == "" || (s.account != nil && s.account.Plan == preset)) {
			fitting = preset
		}
	}
	return fitting
}

// presetCommand changes the plan of this account only, and keeps a host that the operator has chosen.
func (s *statement) presetCommand(preset string) string {
	p := s.doc.Providers[s.provider]
	if s.account != nil && p.Accounts != nil {
		switch own := p.Accounts[s.account.Label]; {
		case own.Use != "" && len(p.Accounts) > 1:
			return "apiproxy config set accounts." + own.Use + ".plan=" + preset
		case own.Plan != "" || len(p.Accounts) > 1:
			return "apiproxy providers set " + s.provider + " accounts." + s.account.Label + ".plan=" + preset
		}
	}
	command := "apiproxy providers set " + s.provider + " preset=" + preset
	if !isPresetUpstream(p.Upstream) {
		command += " upstream=" + shellWord(p.Upstream)
	}
	return command
}

func (c *comparison) draw(t *table) {
	for _, l := range c.Limits {
		if l.Command == "" {
			t.line("The provider states a lower limit for the window %s: %s instead of %s.", l.Window, l.Stated, l.Configured)
			continue
		}
		t.line("The provider states a higher limit for the window %s: %s instead of %s. To adopt it:", l.Window, l.Stated, l.Configured)
		t.line("  %s", l.Command)
	}
	for _, name := range c.Unstated {
		t.line("The provider states other limits, but none for the window %s. Check your contract first. If it has no such limit:", name)
		t.line("  apiproxy limits delete %s", name)
	}
	switch {
	case c.PresetCommand != "":
		t.line("The preset %s fits this key. To use it:", c.Preset)
		t.line("  %s", c.PresetCommand)
	case c.Preset != "":
		t.line("The preset %s fits this key.", c.Preset)
	}
	if c.UnknownAccount {
		t.line("To compare the stated limits with the plan of the account that has responded, set show_account=true at the provider.")
	}
}
