package everyday

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"time"

	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

// The rules:
//  1. Every request is served, and waits no longer than the manual says.
//  2. After each calm, the status lists no problem. The chat gets no message.
//  3. The totals of days and months and each usage report equal the provider's, and no unit is unaccounted.
//  4. Goroutines, the heap and the stored bytes do not grow from night to night.
const (
	// usualWait covers the provider's latency for a head and for the request, and some messages.
	usualWait = 500 * time.Millisecond
	// handoverWait is what docs/internals/limit-model.md allows when a leader goes or comes.
	handoverWait = 2*time.Second + usualWait
	// aftermath is how long a finding is attributed to an action that has ended.
	aftermath = 20 * time.Second
)

// finding is a broken rule, with its first example.
type finding struct {
	example     string
	count       int
	first, last time.Time
}

type exchange struct {
	provider, node string
	sent           time.Time
	status         int // It is zero if the connection failed.
	header         http.Header
	body           string
	cached         bool
	share          *share // It is nil while a controller leads.
}

// occasion is the operator's action, or else the time of day.
func (r *run) occasion() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.doneAt.IsZero() || time.Since(r.doneAt) < aftermath {
		return r.doing
	}
	return string(r.phase)
}

func (r *run) find(name, format string, args ...any) {
	name += " @" + r.occasion()
	r.mu.Lock()
	defer r.mu.Unlock()
	f := r.findings[name]
	if f == nil {
		f = &finding{example: fmt.Sprintf(format, args...), first: time.Now()}
		r.findings[name] = f
	}
	f.count++
	f.last = time.Now()
}

func (r *run) checkExchange(x exchange) {
	took, allowed := time.Since(x.sent), usualWait
	if r.occasion() == "restart the controller" {
		allowed = handoverWait
	}
	switch {
	case x.status == http.StatusTooManyRequests && r.excuse(x):
	case x.status != http.StatusOK || strings.Contains(x.body, `"error"`):
		var problem struct{ Limit, Type, Detail string }
		_ = json.Unmarshal([]byte(x.body), &problem) // Other bodies have no cause.
		r.find(fmt.Sprintf("unserved/%s/%d/%s", x.provider, x.status, cmp.Or(problem.Limit, problem.Type)), "at %s after %v: %.400s", x.node, took, cmp.Or(problem.Detail, strings.TrimSpace(x.body)))
	case x.header.Get("X-Degraded") == "cache": // An old copy takes the place of a refusal, and may come as late.
		if !r.excuse(x) {
			r.find("degraded/"+x.provider, "at %s after %v: %s", x.node, took, x.header.Get("Cache-Status"))
		}
	case took > allowed && !r.excuse(x):
		r.find("slow/"+x.provider, "at %s after %v: %s", x.node, took, x.header.Get("Cache-Status"))
	}
}

func (r *run) checkStatus() status.Document {
	doc := r.cluster.Controller.Status()
	for _, p := range doc.FindProblems() {
		// The forecast of a day extends the last hour, and a morning is above the even pace.
		if p.Kind == "quota_runs_out" || r.followsFromOutage(p) {
			continue
		}
		if p.Kind == "plan_not_set" && r.plans == nil {
			continue
		}
		text, _ := json.Marshal(p)
		r.find("problem/"+p.Kind, "%.500s", text)
	}
	return doc
}

// checkNotification is the chat. It has the excuses of checkStatus, and no others.
func (r *run) checkNotification(_ http.ResponseWriter, request *http.Request) {
	var n wire.Notification
	_ = json.NewDecoder(request.Body).Decode(&n) // An unreadable message is a finding too.
	r.mu.Lock()
	// A refusal that was not excused is a finding of its own.
	followsFromOutage := status.Describe(n.Cause).Class == status.ClassRefused && !r.lastExcused[n.Subject].IsZero()
	r.mu.Unlock()
	if n.Event == "forecast" || n.Kind == "quota_runs_out" || followsFromOutage {
		return
	}
	r.find("posted/"+n.Event+"/"+n.Kind, "%s", n.Text)
}

// inspect pauses the traffic, so that both sides have counted everything.
func (r *run) inspect() {
	r.enter(paused)
	r.subscribe()
	time.Sleep(15 * time.Second) // virtual
	doc := r.checkStatus()
	for _, usage := range r.fake.Usage(false) {
		provider, _, _ := strings.Cut(usage.Account, "/")
		for _, w := range doc.Providers[provider].Accounts[0].Windows {
			if w.Name != "day" && w.Name != "month" {
				continue
			}
			var billed float64
			for _, theirs := range usage.Windows {
				for _, period := range theirs.Periods {
					if theirs.Window == w.Name && period.Begin == w.BeganAt.UnixNano() {
						billed = float64(period.Used) / 1000
					}
				}
			}
			r.Note("%s/%s: used %g, billed %g", provider, w.Name, w.Used, billed)
			if w.Used != billed || w.Unaccounted != 0 {
				r.find("total/"+provider+"/"+w.Name, "used %g, foreign %g, unaccounted %g; the provider has billed %g", w.Used, w.Foreign, w.Unaccounted, billed)
			}
		}
		for _, theirs := range usage.Windows {
			if theirs.Refused > 0 {
				r.find("throttled/"+provider+"/"+theirs.Window, "the provider has refused %d requests", theirs.Refused)
			}
		}
	}
	r.checkUsage()
	r.measure(doc)
}

// sample is taken with the usual number of nodes and without traffic.
type sample struct{ goroutines, heapKiB, storedKiB, listedNodes int }

func (r *run) measure(doc status.Document) {
	logs := filepath.Join(r.cluster.Dir, "logs")
	var stored int64
	rig.Must(r.t, filepath.WalkDir(r.cluster.Dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return nil // A temporary file may be gone.
		}
		if strings.HasPrefix(path, logs) && entry.Name() == "access.log" {
			return os.Truncate(path, 0) // as logrotate does
		}
		if info, err := entry.Info(); err == nil && filepath.Ext(path) != ".log" {
			stored += info.Size()
		}
		return nil
	}))
	runtime.GC()
	runtime.GC()
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	s := sample{runtime.NumGoroutine(), int(memory.HeapAlloc >> 10), int(stored >> 10), len(doc.Nodes)}
	r.samples = append(r.samples, s)
	r.Note("%+v", s)
	if *profiles != "" {
		r.writeProfiles()
	}
}

func (r *run) writeProfiles() {
	for _, name := range []string{"goroutine", "heap"} {
		var text bytes.Buffer
		rig.Must(r.t, pprof.Lookup(name).WriteTo(&text, 1))
		rig.Must(r.t, os.WriteFile(filepath.Join(*profiles, fmt.Sprintf("%s-%d-%02d.txt", name, r.seed, len(r.samples))), text.Bytes(), 0o600))
	}
}

// checkGrowth compares the later nights with the earlier ones. The last sample follows a morning.
func (r *run) checkGrowth() {
	nights := r.samples[:len(r.samples)-1]
	if len(nights) < 6 {
		return
	}
	check := func(name string, slack int, value func(sample) int) {
		var values []int
		for _, s := range nights {
			values = append(values, value(s))
		}
		// The least values leave out passing buffers. Caches are still filling in the first night.
		if early, late := slices.Min(values[1:len(values)/3]), slices.Min(values[len(values)*2/3:]); late > early+slack {
			r.find("growth/"+name, "%v", values)
		}
	}
	check("goroutines", 10, func(s sample) int { return s.goroutines })
	check("heap", 4<<10, func(s sample) int { return s.heapKiB })
	// The store's files grow to several MiB before it compacts them.
	check("stored", 8<<10, func(s sample) int { return s.storedKiB })
}

func (r *run) report() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.t.Logf("seed %d: %v: requests %v in %v", r.seed, r.story, r.sent, time.Since(r.start).Round(time.Second))
	for _, name := range slices.Sorted(maps.Keys(r.findings)) {
		f := r.findings[name]
		r.t.Errorf("seed %d, %s: %s: %d times from %s to %s; first %s", r.seed, r.name, name, f.count,
			f.first.UTC().Format("15:04:05.000"), f.last.UTC().Format("15:04:05.000"), f.example)
	}
	if r.t.Failed() || *trace {
		r.t.Log(r.Text())
	}
}
