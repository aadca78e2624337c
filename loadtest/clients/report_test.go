package clients

import (
	"fmt"
	"strings"
	"time"
)

// report fails the test with a few examples of each broken promise.
func (d *differential) report(followsChain bool) {
	h := d.history
	h.mu.Lock() // Polls go on.
	defer h.mu.Unlock()
	j, broken, hits := newJudge(h, followsChain), map[string]int{}, 0
	for _, r := range h.reads {
		if strings.Contains(r.cacheStatus, "hit") {
			hits++
		}
		if verdict := j.verdict(r); verdict != "" {
			broken[verdict]++
			if broken[verdict] <= 3 {
				d.Errorf("%s:\n%s", verdict, j.describe(r))
			}
		}
	}
	for verdict, n := range broken {
		d.Errorf("%d of %d reads: %s", n, len(h.reads), verdict)
	}
	faulty, hedges := 0, 0
	for _, a := range h.answers {
		if a.faulty {
			faulty++
		}
		if a.from == spareBackend && a.serial != 0 && a.step > outageStep {
			hedges++
		}
	}
	d.Logf("%d reads, %d hits, %d calls at backends, %d faulty replies, %d hedges at the spare", len(h.reads), hits, len(h.answers), faulty, hedges)
	if f := d.provider.fault; hits == 0 || (faulty == 0) != (f == noFault) {
		d.Error("the run has not exercised the cache or the fault")
	}
}

// describe tells what happened around a read, with instants relative to its start.
func (j *judge) describe(r read) string {
	since := func(t time.Time) time.Duration { return t.Sub(r.from).Round(100 * time.Microsecond) }
	text := fmt.Sprintf("%s %s at node %d, which had shown block %d: %.100s after %v (%s)",
		r.call.Method, r.call.Params, r.node, heightAt(j.seenStep(r)), r.reply, since(r.to), r.cacheStatus)
	for step, change := range j.changes {
		if j.wasHead(step, span{r.from.Add(-4 * latestTTL), r.to}) {
			text += fmt.Sprintf("\n  %v: head %d, %d blocks replaced; gives that reply: %t", since(change.to), heightAt(step), reorgDepths[step], r.call.replies[step] == r.reply)
		}
	}
	var sources []string
	for _, a := range j.answers {
		if a.serial == r.serial || (a.reply == r.reply && a.serial != 0 && j.bySerial[a.serial].call == r.call && a.at.Before(r.to)) {
			sources = append(sources, fmt.Sprintf("\n  %v: %s for this read: %t, faulty: %t, %s: %.60s", since(a.at), a.from, a.serial == r.serial, a.faulty, a.call.Params, a.reply))
		}
	}
	return text + strings.Join(sources[max(0, len(sources)-3):], "")
}
