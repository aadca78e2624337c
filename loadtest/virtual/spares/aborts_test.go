package spares

import (
	"testing"
	"time"
)

func TestAbortedHedgedReadsRaiseNoSuspicion(t *testing.T) {
	run(t, "", 1, func(_ *testing.T, b *bench) {
		takes := b.first.takes(latency)
		b.startAlone(zerion + ", hedge: {after: 300ms}")
		c := b.waiting(10 * sec)
		every(sec, 10, c.portfolio)
		pause(55 * sec)
		takes(2500 * ms)
		every(6*sec, 2, b.waiting(600*ms).portfolio)
		pause(2 * sec)
		b.wantFresh(every(sec, 10, c.portfolio)...)
	})
}

func TestCallersThatLeaveASuspectDelayNoRecovery(t *testing.T) {
	run(t, "", 1, func(_ *testing.T, b *bench) {
		takes := b.first.takes(1200 * ms)
		b.startAlone(zerion + ", cache_ttl: 10m")
		every(400*ms, 30, b.waiting(patient).portfolio)
		pause(10 * time.Minute)
		takes(forever)
		every(sec, 24, b.waiting(2*sec).portfolio)
		takes(1200 * ms)
		b.wantServed(every(sec, 10, b.waiting(patient).positions)...)
	})
}
