package efficiency

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

const (
	historyToken  = "efficiency-admin-token"
	historyConfig = `plans: {metered: {windows: {month: {limit: 1000G, per: month}}, price: {amount: 1, per: 1M, currency: USD}}}
providers:
  a: {upstream: "http://127.0.0.1:1", plan: metered}
  b: {upstream: "http://127.0.0.1:1", plan: metered}
  c: {upstream: "http://127.0.0.1:1", plan: metered}
`
	// startLength includes the leader's first clean-up in its start.
	startLength = 7 * time.Second
)

// storeFiller writes to the buckets of a stopped controller.
type storeFiller func(publish func(*nats.Msg))

// agedController starts a controller once, and then fills its store as earlier leaders would have.
func (e *Efficiency) agedController(seed []byte, fill storeFiller) (*rig.Cluster, error) {
	dir, err := os.MkdirTemp(e.Dir, "efficiency-")
	if err != nil {
		return nil, err
	}
	c, err := rig.New(rig.Options{
		Dir: dir, Bin: e.Bin, Token: historyToken, Secret: "efficiency-nats-secret", Seed: seed,
		ControllerEnv: []string{"GOMEMLIMIT=450MiB"}, // as in the Kubernetes files
	}, 1, 0)
	if err != nil {
		return nil, err
	}
	if err = c.Start(); err == nil {
		err = c.Stop()
	}
	if err == nil {
		err = fillStore(filepath.Join(c.Controllers[0].Dir, "nats"), fill)
	}
	if err != nil {
		discard(c)
	}
	return c, err
}

func discard(c *rig.Cluster) {
	c.Close()
	_ = os.RemoveAll(c.Dir) // It is a temporary folder.
}

// fillStore uses a server of its own, because that of a controller waits for the disk at each write.
func fillStore(dir string, fill storeFiller) error {
	s, err := server.NewServer(&server.Options{JetStream: true, StoreDir: dir, DontListen: true, NoSigs: true})
	if err != nil {
		return err
	}
	s.Start()
	defer s.Shutdown()
	conn, err := nats.Connect("", nats.InProcessServer(s))
	if err != nil {
		return err
	}
	defer conn.Close()
	unconfirmed := 0
	fill(func(m *nats.Msg) {
		unconfirmed += len(m.Data) + 100
		if err == nil && unconfirmed < 200_000 {
			err = conn.PublishMsg(m)
		} else if err == nil {
			_, err = conn.RequestMsg(m, time.Minute)
			unconfirmed = 0
		}
	})
	if err != nil || unconfirmed == 0 {
		return err
	}
	// Each bucket stores in order, and only the members are small enough to be unconfirmed.
	_, err = conn.RequestMsg(deletedMember("last"), time.Minute)
	return err
}

func deletedMember(id string) *nats.Msg {
	return &nats.Msg{Subject: wire.KeySubject(wire.MembersBucket, id), Header: nats.Header{"KV-Operation": {"DEL"}}}
}

// formerPods are stored as releases up to 0.6.0 left them, with about 2 kB each.
func formerPods(count int) storeFiller {
	return func(publish func(*nats.Msg)) {
		bounds := &wire.Bounds{Limits: map[string]wire.Bound{}}
		for i := range 5 {
			bounds.Limits[fmt.Sprint("provider/name-", i)] = wire.Bound{Rate: 1e9, Usual: 1e6, Hold: 3e10}
		}
		for i := range count {
			id := fmt.Sprintf("api-proxy-5d8f7c9b6d-%05d", i)
			for _, state := range []string{status.Live, status.Draining, status.Gone} {
				m := wire.Member{Head: wire.Now(), Node: id, Incarnation: id, State: state, Time: time.Now(), Epoch: 1, Bounds: bounds}
				publish(&nats.Msg{Subject: wire.KeySubject(wire.MembersBucket, id), Data: wire.EncodeAt(wire.MembersBucket, id, m)})
			}
			publish(deletedMember(id))
		}
	}
}

// usageHistory is so many days up to today, each with 1,000 callers at three providers.
func usageHistory(days int) storeFiller {
	return func(publish func(*nats.Msg)) {
		day := wire.Day{Head: wire.Now(), Epoch: 1}
		for _, provider := range []string{"a", "b", "c"} {
			u := wire.Usage{Provider: provider, Account: provider + "/default", Plan: "metered", Name: "*", Requests: 1e5, Charged: 1e8}
			day.Usage = append(day.Usage, u)
			for i := range 1000 {
				u.Name, u.Caller, u.Amounts = "", fmt.Sprint("caller-", i), wire.Amounts{Requests: 100, Charged: 1e5}
				day.Callers = append(day.Callers, u)
			}
		}
		for age := days - 1; age >= 0; age-- {
			date := daysAgo(age)
			publish(&nats.Msg{Subject: wire.KeySubject(wire.DaysBucket, date), Data: wire.EncodeAt(wire.DaysBucket, date, day)})
		}
	}
}

// startCost is what a controller has used until startLength after it became ready.
type startCost struct {
	rig.Resources
	ready time.Duration
}

func measureStart(ctx context.Context, c *rig.Cluster) (cost startCost, err error) {
	began := time.Now()
	if err := c.Start(); err != nil {
		return cost, err
	}
	cost.ready = time.Since(began)
	rig.Sleep(ctx, startLength)
	cost.Resources, err = rig.ReadResources(c.Controllers[0].PID())
	return cost, err
}

func measureQueries(ctx context.Context, s *rig.Server, daysBack, count int) (rig.Resources, error) {
	return measureReads(ctx, s, "/api/v1/usage?by=caller&from="+daysAgo(daysBack)+"&to="+daysAgo(0), 100_000, count)
}

// measureReads returns the CPU time of a request, averaged over count, and the peak of memory since the start.
func measureReads(ctx context.Context, s *rig.Server, route string, leastBytes int64, count int) (rig.Resources, error) {
	url := s.URL() + route
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return rig.Resources{}, err
	}
	request.Header.Set("Authorization", "Bearer "+historyToken)
	before, errBefore := rig.ReadResources(s.PID())
	for range count {
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return before, err
		}
		size, err := io.Copy(io.Discard, response.Body)
		if err = errors.Join(err, response.Body.Close()); err != nil || size < leastBytes {
			return before, errors.Join(err, fmt.Errorf("%s: %s with %d bytes", url, response.Status, size))
		}
	}
	after, errAfter := rig.ReadResources(s.PID())
	after.CPU = (after.CPU - before.CPU) / time.Duration(count)
	return after, errors.Join(errBefore, errAfter)
}

// compareCosts prints the rows for CPU and memory.
func (e *Efficiency) compareCosts(name string, aged, young rig.Resources, most float64) {
	e.timing(name+": CPU", float64(aged.CPU)/float64(young.CPU), most, "%d ms against %d ms", aged.CPU.Milliseconds(), young.CPU.Milliseconds())
	e.row(name+": peak memory", float64(aged.Peak)/float64(young.Peak), most, "%d MiB against %d MiB", aged.Peak>>20, young.Peak>>20)
}

// usageCosts are those of a controller with some days of usage.
type usageCosts struct{ start, today, year rig.Resources }

func (e *Efficiency) measureUsage(ctx context.Context, days int) (costs usageCosts, err error) {
	c, err := e.agedController([]byte(historyConfig), usageHistory(days))
	if err != nil {
		return costs, err
	}
	defer discard(c)
	start, err := measureStart(ctx, c)
	if err != nil {
		return costs, err
	}
	costs.start = start.Resources
	// This query stores the total of the month, as a leader does after an hour.
	if _, err := measureQueries(ctx, c.Controllers[0], 0, 1); err != nil {
		return costs, err
	}
	if err := errors.Join(c.Stop(), c.Start()); err != nil {
		return costs, err
	}
	var errToday, errYear error
	costs.today, errToday = measureQueries(ctx, c.Controllers[0], 0, 10)
	costs.year, errYear = measureQueries(ctx, c.Controllers[0], days, 1)
	return costs, errors.Join(errToday, errYear)
}

// history compares a controller that has a year of usage with one that has a week.
func (e *Efficiency) history(ctx context.Context) error {
	year, errYear := e.measureUsage(ctx, 365)
	week, errWeek := e.measureUsage(ctx, 7)
	if err := errors.Join(errYear, errWeek); err != nil {
		return err
	}
	e.compareCosts("history: the start with a year against a week", year.start, week.start, 1.5)
	e.compareCosts("history: today's query with a year against a week", year.today, week.today, 1.5)
	e.row("history: a query of the whole year: peak memory in MiB", float64(year.year.Peak>>20), 256, "%d ms of CPU", year.year.CPU.Milliseconds())
	return nil
}

// pods compares a controller whose cluster has had 80,000 pods with a new one.
func (e *Efficiency) pods(ctx context.Context) error {
	aged, err := e.agedController([]byte(historyConfig), formerPods(80_000))
	if err != nil {
		return err
	}
	defer discard(aged)
	young, err := e.agedController([]byte(historyConfig), formerPods(0))
	if err != nil {
		return err
	}
	defer discard(young)
	first, err := measureStart(ctx, aged)
	if err != nil {
		return err
	}
	rig.Sleep(ctx, 3*time.Second) // The removal may take longer on a slow disk.
	if err := aged.Stop(); err != nil {
		return err
	}
	later, errLater := measureStart(ctx, aged)
	without, errWithout := measureStart(ctx, young)
	if err := errors.Join(errLater, errWithout); err != nil {
		return err
	}
	e.timing("pods: the first start after the upgrade: seconds until ready", first.ready.Seconds(), 5, "%d ms of CPU with the removal", first.CPU.Milliseconds())
	e.row("pods: the first start after the upgrade: peak memory in MiB", float64(first.Peak>>20), 512, "the limit of the Kubernetes files")
	e.compareCosts("pods: later starts against a new cluster", later.Resources, without.Resources, 1.25)
	return nil
}
