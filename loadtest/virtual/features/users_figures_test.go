package features

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"apiproxy.internal/loadtest/e2e"
	"apiproxy.internal/loadtest/internal/rig"
)

// figures has the most requests beyond the allowance, by the number of nodes.
type figures map[int]int

var (
	atThreeASecond = figures{1: 0, 3: 2, 10: 9}
	// Ten nodes have a margin of 16. The order of goroutines decides which report has a request, and
	// 30 requests arrive between two reports. For three nodes, the bound is a whole burst at each.
	at300ASecond  = figures{1: 0, 3: 40, 10: 44 + 16}
	atOnce        = figures{1: 0, 3: 40, 10: 180}
	afterRollout  = figures{1: 1, 3: 3, 10: 10}
	withNewLeader = figures{1: 0, 3: 23, 10: 37}
	withoutLeader = figures{1: 0, 3: 60, 10: 172}
)

func TestExcess(t *testing.T) {
	measureExcess(t, 1)
	measureExcess(t, 3)
}

func TestExcessOnTenNodes(t *testing.T) {
	e2e.Slow(t)
	measureExcess(t, 10)
}

func measureExcess(t *testing.T, nodes int) {
	for name, measure := range map[string]func(s *site, nodes int){
		"fast": scanFast, "slow": scanSlowly, "restarts": scanOverRestarts, "leader": scanOverLeaderLoss,
	} {
		e2e.RunVirtual(t, fmt.Sprint(nodes, "-", name), func(t *testing.T) { measure(startSite(t, nodes, "rate_limit: {}"), nodes) })
	}
}

func scanFast(s *site, nodes int) {
	s.expect("3 a second", s.send("hourly", "at3", 60, time.Second/3), userBurst, userBurst+atThreeASecond[nodes])
	s.expect("300 a second", s.send("hourly", "at300", 250, time.Second/300), userBurst, userBurst+at300ASecond[nodes])
	s.expect("250 at once", s.send("hourly", "flood", 250, 0), userBurst, userBurst+atOnce[nodes])
}

func scanSlowly(s *site, nodes int) {
	var all sync.WaitGroup
	for user, perMinute := range map[string]int{"honest": 19, "slow": 22, "steady": 60} {
		all.Go(func() {
			paid := s.send("minutely", user, userBurst, 0)
			time.Sleep(4 * time.Second) // virtual
			paid += s.send("minutely", user, 3*perMinute, time.Minute/time.Duration(perMinute))
			allowed := userBurst + 3*20 + 1
			s.expect(fmt.Sprintf("the burst, then %d a minute", perMinute), paid, min(userBurst+3*perMinute, allowed-2), allowed+atThreeASecond[nodes])
		})
	}
	all.Wait()
}

func scanOverRestarts(s *site, nodes int) {
	scan := func(count int) int { return s.send("hourly", "scanner", count, time.Second/4) }
	s.expect("at first", scan(40), userBurst, userBurst+atThreeASecond[nodes])
	for i := range nodes {
		s.Client.Transport.CloseIdleConnections()
		rig.Must(s.t, s.Nodes[i].Stop(context.Background()))
		rig.Must(s.t, s.RestartNode(i))
		s.Converged(nodes)
	}
	s.expect("after a rollout", scan(40), 0, afterRollout[nodes])

	s.CrashController()
	s.expect("a spent user without a controller", scan(20), 0, 0)
	s.expect("a new user without a controller", s.send("hourly", "new", 250, time.Second/50), userBurst, nodes*userBurst)
	rig.Must(s.t, s.StartController())
	s.Converged(nodes)
	s.expect("a spent user with a new controller", scan(20), 0, 0)
}

// scanOverLeaderLoss uses the limit of 20 a minute, so a minute stands for an hour at 20 an hour.
// The scan may leave up to two refilled requests unused.
func scanOverLeaderLoss(s *site, nodes int) {
	scan := func(user string, seconds int) int { return s.send("minutely", user, 3*seconds, time.Second/3) }
	allowedSince := func(begin time.Time) int { return userBurst + int(time.Since(begin)*userBurst/time.Minute) }

	begin := time.Now()
	paid := scan("first", 15)
	s.CrashController()
	rig.Must(s.t, s.StartController())
	s.Converged(nodes)
	paid += scan("first", 60)
	s.expect("excess with a new leader", paid-allowedSince(begin), -2, withNewLeader[nodes])

	begin = time.Now()
	paid = scan("second", 15)
	s.CrashController()
	paid += scan("second", 60)
	s.expect("excess without a leader", paid-allowedSince(begin), -2, withoutLeader[nodes])
}

// Each user spends the whole allowance, on two nodes, so any charge to the wrong user refuses one.
// The leader's table has room for only two thirds of them.
func TestManyUsersAreNeverRefused(t *testing.T) {
	e2e.Slow(t)
	e2e.Virtual(t, func(t *testing.T) {
		const users, connections, nodes = 100_000, 50, 3
		s := startSite(t, nodes, "rate_limit: {}")
		var unserved atomic.Int64
		for round := range 2 {
			e2e.Together(connections, func(first int) {
				for user := first; user < users; user += connections {
					url := fmt.Sprintf("%s/tight/many/%d", s.URL((first+round)%nodes), user)
					response, err := s.Client.Try(http.MethodGet, url, "", "X-Forwarded-User", fmt.Sprint("user-", user))
					if err != nil || response.Status != http.StatusOK {
						unserved.Add(1)
					}
				}
			})
		}
		if unserved.Load() > 0 {
			t.Errorf("%d requests were not served", unserved.Load())
		}
		s.expect("all users", s.paid["many"], 2*users, 2*users)
	})
}
