package disk_test

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/admission"
	"apiproxy.internal/dataplane/internal/datadir"
	"apiproxy.internal/dataplane/internal/member"
	"apiproxy.internal/dataplane/internal/snapshot"
	"apiproxy.internal/dataplane/internal/sys/clock/clocktest"
	"apiproxy.internal/dataplane/internal/telemetry/metrics"
	"apiproxy.internal/dataplane/node/internal/disk"
	"apiproxy.internal/shared/config"
)

const document = `
plans:
  small: {windows: {month: {limit: 1000, per: month}, rate: {limit: 10, per: 1s}}}
providers:
  api: {upstream: "http://api.test", auth: {type: header, header: X-Key, value_env: KEY}, plan: small}
`

// scene is a standalone node whose month has refused a request for one unit.
type scene struct {
	disk.Inputs
	t       *testing.T
	path    string
	usage   *disk.Usage
	account *admission.Account
	refusal admission.Refusal
}

func (s *scene) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func newScene(t *testing.T, isDamaged bool) *scene {
	t.Helper()
	s := &scene{t: t, path: t.TempDir()}
	if isDamaged {
		s.must(os.WriteFile(filepath.Join(s.path, "periods.json"), []byte("{"), 0o600))
	}
	dir, err := datadir.Open(s.path)
	s.must(err)
	start := time.Now().Add(-time.Hour) // A real clock is never at 0.
	clock := func() int64 { return int64(time.Since(start)) }
	state := snapshot.NewState(metrics.New(metrics.Info{}), nil, func(string) (string, bool) { return "secret", true }, clock)
	t.Cleanup(state.Close)
	s.Inputs = disk.Inputs{Dir: dir, State: state, Log: slog.New(slog.DiscardHandler), Clock: clock}
	s.usage, err = disk.KeepUsage(s.Inputs, "test")
	s.must(err)
	doc, _, err := config.Parse([]byte(document))
	s.must(err)
	s.must(state.Apply(doc, 0, func(snap *snapshot.Snapshot) { s.account = snap.Plans[0].Accounts[0] }))
	ctx, stop := context.WithTimeout(t.Context(), 2*time.Second) // virtual
	defer stop()
	s.usage.Run(ctx)
	s.refusal = admission.Refusal{Cause: admission.Exhausted, Window: s.account.Windows[0], Cost: config.Unit}
	return s
}

type leader struct{ isLed, diskFails bool }

func (l leader) IsLed() bool           { return l.isLed }
func (l leader) LeaderDiskFails() bool { return l.diskFails }

type event func(*scene)

func joins(l leader) event {
	return func(s *scene) { s.usage = disk.ExportUsage(s.Inputs, "node", l) }
}

func causeIs(c admission.Cause) event { return func(s *scene) { s.refusal.Cause = c } }

func byRequestLimit(s *scene) { s.refusal.Window = nil }
func byRate(s *scene)         { s.refusal.Window = s.account.Windows[1] }
func monthIsShort(s *scene)   { s.refusal.Cost = 1001 * config.Unit }
func aMinutePasses(*scene)    { time.Sleep(time.Minute) } // virtual

// writesFail puts a file in place of the data directory, which stops root too.
func writesFail(s *scene) {
	s.must(os.RemoveAll(s.path))
	s.must(os.WriteFile(s.path, nil, 0o600))
	if s.Dir.SavePeriods(nil) == nil || s.Dir.SaveStandby(member.DrawFile{}, 0) == nil {
		s.t.Fatal("a write has succeeded")
	}
}

func lossIsAccepted(s *scene) {
	s.must(os.Remove(filepath.Join(s.path, "periods.json.damaged")))
	s.usage.ReviewLostTotals()
}

func TestWhenADiskIsWhyAPeriodRefuses(t *testing.T) {
	noLease := causeIs(admission.NoLease)
	for name, row := range map[string]struct {
		isDamaged bool
		events    []event
		detail    string // a part of it; empty = the disk is not the cause
	}{
		"the disk works":                     {},
		"writes fail":                        {false, []event{writesFail}, "cannot write periods.json"},
		"but the month is used up anyway":    {false, []event{writesFail, monthIsShort}, ""},
		"but a request limit has refused":    {false, []event{writesFail, byRequestLimit}, ""},
		"but the rate has refused":           {false, []event{writesFail, byRate}, ""},
		"but the provider has closed it":     {false, []event{writesFail, causeIs(admission.Closed)}, ""},
		"a write is slow":                    {false, []event{noLease}, "too slow to write periods.json"},
		"the total is lost":                  {true, nil, disk.TotalUnknown},
		"the loss was just accepted":         {true, []event{lossIsAccepted}, "unknown until a moment ago"},
		"the loss was accepted long ago":     {true, []event{lossIsAccepted, aMinutePasses}, ""},
		"a node only lacks its controller":   {false, []event{joins(leader{}), noLease}, ""},
		"the controller's disk fails":        {false, []event{joins(leader{isLed: true, diskFails: true}), noLease}, "the controller cannot write"},
		"writes fail without the controller": {false, []event{joins(leader{}), noLease, writesFail}, "cannot write standby.json"},
		"writes fail beside the controller":  {false, []event{joins(leader{isLed: true}), noLease, writesFail}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			clocktest.Virtual(t, func(t *testing.T) {
				s := newScene(t, row.isDamaged)
				for _, happen := range row.events {
					happen(s)
				}
				got := s.usage.Refusal(&s.refusal)
				if (got.Detail == "") != (row.detail == "") || !strings.Contains(got.Detail, row.detail) {
					t.Fatalf("got %q, want %q", got.Detail, cmp.Or(row.detail, "no other cause"))
				}
				lastsForThePeriod := row.detail == disk.TotalUnknown
				if row.detail != "" && (!got.Disk || (got.RetryAfter > time.Second) != lastsForThePeriod) {
					t.Errorf("got %+v", got)
				}
			})
		})
	}
}
