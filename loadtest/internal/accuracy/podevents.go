package accuracy

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"time"

	"apiproxy.internal/loadtest/internal/relay"
	"apiproxy.internal/loadtest/internal/rig"
)

const (
	warmUpTime  = 10 * sec // of ordinary load before an event
	shortOutage = 10 * sec // It ends while stopping pods still wait for a leader.
	longOutage  = 35 * sec // It outlasts --drain-timeout.
	shortHold   = 20 * sec
)

// script is what happens to a cluster. It ends with a measurement.
type script func(context.Context, *podCluster) error

func (c *podCluster) warmUp(ctx context.Context, demand float64) {
	c.offer(ctx, demand)
	pause(ctx, warmUpTime)
}

// rollout replaces one pod after another, each when its successor is ready. The controller is down
// when it begins.
func rollout(ctx context.Context, c *podCluster) error {
	c.warmUp(ctx, 0.5)
	c.from = time.Now()
	c.control.Kill()
	returned := make(chan error, 1)
	go func() {
		pause(ctx, c.length/2)
		returned <- c.control.Start()
	}()
	var err error
	for range c.event.pods {
		err = errors.Join(err, c.addPods(ctx, 1))
		if err != nil {
			break
		}
		err = c.endPods(1, (*rig.Server).Delete)()
	}
	err = errors.Join(err, <-returned)
	pause(ctx, c.length/2)
	c.to = time.Now()
	c.finishLoads()
	return err
}

// stopWithController stops the controller and then some pods. Their successors have empty disks.
func stopWithController(pods int, outage, within time.Duration) script {
	return func(ctx context.Context, c *podCluster) error {
		c.warmUp(ctx, 0.5)
		if err := c.control.Stop(); err != nil {
			return err
		}
		pause(ctx, 2*sec) // The pods serve requests that no leader hears of.
		deleted := c.endPods(pods, (*rig.Server).Delete)
		pause(ctx, outage)
		err := c.control.Start()
		led := time.Now()
		err = errors.Join(err, c.addPods(ctx, pods), deleted())
		if err != nil {
			return err
		}
		c.measureFullRate(ctx, led.Add(within))
		if outage == shortOutage {
			c.expectTotals(ctx, "exact totals", exactTotal)
		} else {
			c.expectTotals(ctx, "the provider's count between used and used + unaccounted", boundedTotal)
		}
		return nil
	}
}

// vanish ends pods without notice, and fills the cluster up to three again.
func vanish(pods int) script {
	return func(ctx context.Context, c *podCluster) error {
		c.warmUp(ctx, 0.5)
		vanished := time.Now()
		if err := c.endPods(pods, (*rig.Server).Vanish)(); err != nil {
			return err
		}
		if err := c.addPods(ctx, 3-len(c.pods)); err != nil {
			return err
		}
		c.measureFullRate(ctx, vanished.Add(30*sec))
		c.expectTotals(ctx, "totals within 0.2 % for each pod", func(run *planRun, t total) bool {
			return math.Abs(t.used-t.arrived) <= 0.002*float64(pods)*run.plan.long.limit
		})
		return nil
	}
}

// restore does what deploy/backup.sh, down -v and deploy/restore.sh do. An operator then corrects
// the totals.
func restore(ctx context.Context, c *podCluster) error {
	c.warmUp(ctx, 0.5)
	c.finishLoads()
	c.expectTotals(ctx, "exact totals before the backup", exactTotal)
	if err := c.backUpAndRestore(ctx); err != nil {
		return err
	}
	led := time.Now()
	forgotten := func() bool {
		return c.call(ctx, http.MethodPost, "/api/v1/nodes/forget-restored", nil, new(struct{})) == nil
	}
	if !rig.Poll(ctx, rig.Patience, sec, forgotten) {
		return errors.New("the controller does not forget the nodes of the backup")
	}
	if err := c.addPods(ctx, c.event.pods); err != nil {
		return err
	}
	c.expectTotals(ctx, "the backup's totals", exactTotal)
	const correction = 50 // requests that others have made
	for _, run := range c.runs {
		t := c.total(ctx, run)
		path := fmt.Sprintf("/api/v1/accounts/%s/default/windows/%s/used?wait=10s", run.account(), t.window)
		body := map[string]float64{"used": math.Round((t.used + correction) * t.cost)}
		if err := c.call(ctx, http.MethodPut, path, body, new(struct{})); err != nil {
			return err
		}
	}
	c.measureFullRate(ctx, led.Add(20*sec))
	c.expectTotals(ctx, "a corrected total stays after hold", func(_ *planRun, t total) bool {
		// The provider's own counter may take the correction back.
		return t.unaccounted == 0 && (t.used == t.arrived+correction || t.used == t.arrived)
	})
	return nil
}

func (c *podCluster) backUpAndRestore(ctx context.Context) error {
	data := c.control.Dir
	backup := data + "-backup"
	err := errors.Join(c.control.Stop(), os.CopyFS(backup, os.DirFS(data)), c.control.Start())
	if err != nil {
		return err
	}
	if err := c.servers.AwaitNodes(ctx, len(c.pods)); err != nil {
		return err
	}
	deleted := c.endPods(len(c.pods), (*rig.Server).Delete)
	return errors.Join(deleted(), c.control.Stop(), os.RemoveAll(data), os.Rename(backup, data), c.control.Start())
}

// fourPerSecond is the demand on Etherscan's three requests a second.
const fourPerSecond = 4.0 / 3

func nothingFails(ctx context.Context, c *podCluster) error {
	c.warmUp(ctx, fourPerSecond)
	c.measure(ctx)
	return nil
}

func silentPod(ctx context.Context, c *podCluster) error {
	c.warmUp(ctx, fourPerSecond)
	if err := errors.Join(c.endPods(1, (*rig.Server).Vanish)(), c.addPods(ctx, 1)); err != nil {
		return err
	}
	c.measure(ctx)
	return nil
}

// onePodHasAll sends all requests to one pod, before and during an outage of the controller.
func onePodHasAll(ctx context.Context, c *podCluster) error {
	for _, pod := range c.pods[1:] {
		c.balancer.remove(pod)
	}
	c.warmUp(ctx, 0.8)
	pause(ctx, warmUpTime)
	c.control.Kill()
	c.measure(ctx)
	return nil
}

// outlastHold has a demand that the promised units of a day or month can pay for. Those are worth
// one hold at the full rate, and do not grow.
func outlastHold(ctx context.Context, c *podCluster) error {
	outage := c.event.hold + 5*sec + c.length
	c.warmUp(ctx, 0.6*c.event.hold.Seconds()/outage.Seconds())
	c.control.Kill()
	pause(ctx, c.event.hold+5*sec)
	c.measure(ctx)
	return nil
}

// cutOff adds a pod that still gets requests after it has lost NATS and the leader cannot reach it.
func cutOff(ctx context.Context, c *podCluster) error {
	pod, err := c.servers.NewNode("cut-off")
	if err != nil {
		return err
	}
	toNATS, err := relay.New("127.0.0.1:0", c.servers.NATSURL()[len("nats://"):])
	if err != nil {
		return err
	}
	defer toNATS.Close()
	toPod, err := relay.New("127.0.0.1:0", pod.Addr)
	if err != nil {
		return err
	}
	defer toPod.Close()
	pod.Flags = []string{"--nats-url", "nats://" + toNATS.Addr(), "--advertise", toPod.Addr()}
	if err := errors.Join(pod.Start(), c.serveWhenReady(ctx, pod)); err != nil {
		return err
	}
	c.warmUp(ctx, 0.5)
	toNATS.Hold()
	if err := toPod.Silence(); err != nil {
		return err
	}
	c.measureFullRate(ctx, time.Now().Add(30*sec))
	toNATS.Heal()
	if err := c.servers.AwaitNodes(ctx, len(c.pods)); err != nil {
		return err
	}
	c.expectTotals(ctx, "exact totals when it is heard again", exactTotal)
	return nil
}
