package breaker

import (
	"math/rand/v2"
	"testing"
	"time"
)

func newBlame(threshold int) *Blame {
	return &New(Config{FailureThreshold: threshold, Timeout: time.Minute, FirstProbe: 2 * time.Second}).Blame
}

func walletPage(wallet, page int) *Request {
	return &Request{Routes: []string{"positions"}, Subject: uint32(wallet), Hash: uint64(wallet)<<32 | uint64(page)}
}

func TestOneWalletNeverOpensItsRoute(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		b := newBlame(2 + random.IntN(8))
		pages := 1 + random.IntN(30)
		successRate := random.Float64() / 5
		now := int64(1)
		for step := range 200 {
			now += random.Int64N(int64(time.Millisecond) << random.IntN(24))
			broken := walletPage(0, random.IntN(pages))
			if b.Pass(now, broken) == 0 {
				b.CountFailure(now, broken, random.IntN(2) == 0)
			}
			healthy := walletPage(1+random.IntN(9), 0)
			if scope, _ := b.Wait(now, healthy); scope != "" {
				t.Fatalf("seed %d, step %d: the breaker of the %s stops another wallet", seed, step, scope)
			}
			if random.Float64() < successRate {
				b.Succeeded(healthy)
			}
		}
	}
}

func TestProbesSlowDownAsAFailureLasts(t *testing.T) {
	for lasted, want := range map[time.Duration]time.Duration{
		0:               100 * time.Millisecond,
		4 * time.Second: time.Second,
		time.Minute:     2 * time.Second,
	} {
		b := newBlame(2)
		now := 1 + int64(lasted)
		b.CountFailure(1, walletPage(1, 0), false)
		b.CountFailure(now, walletPage(2, 0), false)
		first := b.Pass(now, walletPage(3, 0))
		second := b.Pass(now, walletPage(4, 0))
		if first != 0 || second != want {
			t.Errorf("after %v: waits of %v and %v, want 0 and %v", lasted, first, second, want)
		}
	}
}

func TestOnlyAFirstRetrySkipsTheSharedProbe(t *testing.T) {
	const failedAt = int64(time.Minute)
	for _, c := range []struct {
		name     string
		timeouts int
		pause    time.Duration
		want     Scope
	}{
		{"an immediate retry", 1, 0, ""},
		{"a retry after a backoff", 1, time.Second, ""},
		{"a second retry", 2, time.Second, RequestScope},
		{"a later poll", 1, 3 * time.Second, RequestScope},
		{"a request that waited for the failed one", 1, -time.Second, RequestScope},
	} {
		b := newBlame(5)
		for n := range 5 * c.timeouts {
			b.CountFailure(failedAt, walletPage(n%5, 0), true)
		}
		request := walletPage(1, 0)
		request.SetArrival(failedAt + int64(c.pause))
		scope, _ := b.Wait(failedAt+int64(3*time.Second), request)
		if scope != c.want {
			t.Errorf("%s: the open breaker is %q, want %q", c.name, scope, c.want)
		}
	}
}

func TestFirstWalletLeavesTheSharedProbeToOthers(t *testing.T) {
	b := newBlame(5)
	for wallet := range 5 {
		b.CountFailure(1, walletPage(wallet, 0), true)
	}
	b.Pass(2, walletPage(0, 0))
	for wallet, want := range []bool{true, true, false} {
		passes := b.Pass(int64(time.Minute), walletPage(wallet, 0)) == 0
		if passes != want {
			t.Errorf("wallet %d: passes is %v", wallet, passes)
		}
	}
}
