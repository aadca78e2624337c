package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"apiproxy.internal/controlplane/internal/kv"
	"apiproxy.internal/controlplane/internal/kv/kvtest"
	"apiproxy.internal/shared/testkit/porttest"
	"apiproxy.internal/shared/testkit/waittest"
	"apiproxy.internal/shared/wire"
)

func memberOptions(at []string, i int, dir string) Options {
	return Options{Listen: "127.0.0.1:0", Secret: secret, DataDir: dir, Cluster: Cluster{Name: "test", Listen: at[i], Peers: at, Secret: "route"}}
}

// member is the server of one peer, and a broker on it.
func member(t *testing.T, at []string, i int, dir string) *Broker {
	o := memberOptions(at, i, dir)
	o.Log = slog.NewTextHandler(t.Output(), nil)
	var err error
	if o.Server, err = StartServer(within(t), o); err != nil {
		t.Error(err)
		return nil
	}
	t.Cleanup(o.Server.Stop)
	b, err := Open(within(t), o)
	if err != nil {
		t.Error(err)
		return nil
	}
	t.Cleanup(b.Close)
	return b
}

// testReports: a controller hears nodes that are connected to another one, and is heard.
func testReports(t *testing.T, all []*Broker) {
	for i, s := range all {
		id := fmt.Sprint("node-", i)
		n := must(dial("nats://"+all[(i+1)%len(all)].Addr(), id, secret))
		defer n.Close()
		answers := must(n.SubscribeSync(wire.AnswerSubject(id)))
		if err := errors.Join(n.Flush(), s.OnReport(func(node string, data []byte) { _ = s.Answer(node, data) })); err != nil {
			t.Fatal(err)
		}
		waittest.Until(t, "the report is answered", func() bool { // once the servers know of both
			_ = n.Publish(wire.ReportSubject(id), []byte("report"))
			m, err := answers.NextMsg(10 * time.Millisecond)
			return err == nil && string(m.Data) == "report"
		})
	}
}

// A controller that joins a running cluster must not wait for needless replicated writes.
func testOnlyOutdatedBucketsAreUpdated(t *testing.T, b *Broker) {
	outdated := b.buckets()[0]
	outdated.History--
	must(b.js().UpdateKeyValue(within(t), outdated))
	updates := must(b.conn().SubscribeSync("$JS.API.STREAM.UPDATE.*"))
	defer updates.Unsubscribe()
	if err := errors.Join(b.ensureBuckets(within(t)), b.conn().Flush()); err != nil {
		t.Fatal(err)
	}
	updated := map[string]bool{}
	pending, _, _ := updates.Pending()
	for range pending {
		updated[strings.TrimPrefix(must(updates.NextMsg(time.Minute)).Subject, "$JS.API.STREAM.UPDATE.")] = true
	}
	for _, c := range b.buckets() {
		if got, want := updated[wire.Stream(c.Bucket)], c.Bucket == outdated.Bucket; got != want {
			t.Errorf("the bucket %s was updated: %v, want %v", c.Bucket, got, want)
		}
	}
}

func TestNewClusterNeedsEachBucketEverywhere(t *testing.T) {
	t.Parallel()
	at, all := porttest.Addrs(t, 3), make([]*Broker, 3)
	var starts sync.WaitGroup
	for i := range all {
		dir := t.TempDir()
		starts.Go(func() { all[i] = member(t, at, i, dir) })
	}
	starts.Wait()
	if t.Failed() {
		return
	}
	for _, c := range all[0].buckets() {
		for i, b := range all {
			if _, err := os.Stat(filepath.Join(b.server.current().StoreDir(), "$G", "streams", wire.Stream(c.Bucket))); err != nil {
				t.Errorf("server %d lacks the bucket %s: %v", i, c.Bucket, err)
			}
		}
	}
	testOnlyOutdatedBucketsAreUpdated(t, all[0])
	all[1].Close()
	all[1].server.Stop()
	waittest.Until(t, "a missing server is noticed", func() bool {
		_, err := all[2].formed(within(t))
		return err != nil && strings.Contains(err.Error(), "2 of 3")
	})
	waittest.Until(t, "a cluster that has had a leader needs only a majority", func() bool {
		_, _ = all[2].Bucket(wire.ControlBucket).Put(within(t), "k", nil) // The result shows whether it has worked.
		formed, _ := all[2].formed(within(t))
		return formed
	})
}

// TestCluster: what one server has stored, all have; a lost disk is filled again.
func TestCluster(t *testing.T) {
	t.Parallel()
	at, all, dirs := porttest.Addrs(t, 3), make([]*Broker, 3), make([]string, 3)
	var starts sync.WaitGroup
	for i := range all {
		dirs[i] = t.TempDir()
		starts.Go(func() { all[i] = member(t, at, i, dirs[i]) })
	}
	starts.Wait()
	if t.Failed() {
		return
	}
	for i, s := range all {
		must(s.Bucket(wire.ConfigBucket).Put(within(t), "k", []byte{byte(i)}))
		for _, other := range all {
			if e, err := other.Bucket(wire.ConfigBucket).Get(within(t), "k"); err != nil || e.Value[0] != byte(i) {
				t.Fatalf("%+v, %v", e, err)
			}
		}
	}
	for _, s := range all { // a server that does not write the bucket, too
		kvtest.Bucket(t, s.Bucket(wire.MembersBucket))
	}
	testFormerNodes(t, all[1], all...)
	kvtest.History(t, all[2].Bucket(wire.ConfigBucket))
	testReports(t, all)
	end := func(b *Broker) {
		b.Close()
		b.server.Stop()
	}
	end(all[1])
	must(all[0].Bucket(wire.ConfigBucket).Put(within(t), "k", []byte("new")))
	if err := os.RemoveAll(filepath.Join(dirs[1], "nats-cluster")); err != nil {
		t.Fatal(err)
	}
	all[1] = member(t, at, 1, dirs[1])
	waittest.Until(t, "the new disk has everything", func() bool {
		return all[1].server.current().JetStreamIsStreamCurrent("$G", "KV_cfg")
	})
	end(all[2])
	if e, err := all[1].Bucket(wire.ConfigBucket).Get(within(t), "k"); err != nil || string(e.Value) != "new" {
		t.Fatalf("%+v, %v", e, err)
	}
	end(all[0])
	brief, cancel := context.WithTimeout(within(t), 200*time.Millisecond)
	defer cancel()
	if _, err := all[1].Bucket(wire.ConfigBucket).Put(brief, "k", nil); !errors.Is(err, kv.ErrUnavailable) {
		t.Fatalf("a write without a majority: %v", err)
	}
}

// TestAloneAgain: a cluster begins with what its first controller had when it was alone, and one
// that leaves has everything. Nobody else can go on then.
func TestAloneAgain(t *testing.T) {
	t.Parallel()
	at, all, dirs := porttest.Addrs(t, 3), make([]*Broker, 3), []string{t.TempDir(), t.TempDir(), t.TempDir()}
	route := Cluster{Secret: "route"}
	alone := must(Open(within(t), Options{DataDir: dirs[0]}))
	history := func(b *Broker) (text string) {
		for _, e := range must(b.Bucket(wire.ConfigBucket).History(within(t), "k")) {
			text += fmt.Sprintf("%s %t,", e.Value, e.Deleted)
		}
		return text
	}
	must(alone.Bucket(wire.ConfigBucket).Put(within(t), "k", []byte("1")))
	if err := alone.Bucket(wire.ConfigBucket).Delete(within(t), "k"); err != nil {
		t.Fatal(err)
	}
	must(alone.Bucket(wire.ConfigBucket).Put(within(t), "k", []byte("2")))
	alone.Close()
	var starts sync.WaitGroup
	for i := range all {
		starts.Go(func() { all[i] = member(t, at, i, dirs[i]) })
	}
	starts.Wait()
	if t.Failed() {
		return
	}
	if got, want := history(all[1]), "1 false, true,2 false,"; got != want {
		t.Fatalf("the cluster has %s, not %s", got, want)
	}
	must(all[1].Bucket(wire.ConfigBucket).Put(within(t), "k", []byte("3")))
	must(all[1].Bucket(wire.BreakerBucket).Put(within(t), "zerion", []byte("open")))

	stepDown := leadSlowly(t, all[0])
	var leader sync.WaitGroup
	defer leader.Wait()
	all[2].Close()
	all[2].server.Stop()
	leader.Go(stepDown)
	alone = must(Open(within(t), Options{DataDir: dirs[2], Cluster: route}))
	defer alone.Close()
	if e, err := alone.Bucket(wire.PeriodsBucket).Get(within(t), "month"); err != nil || string(e.Value) != "unspent" {
		t.Fatalf("what the leader stored last is lost: %+v, %v", e, err)
	}
	if got, want := history(alone), "1 false, true,2 false,3 false,"; got != want {
		t.Fatalf("the controller that left has %s, not %s", got, want)
	}
	if e, err := alone.Bucket(wire.BreakerBucket).Get(within(t), "zerion"); err != nil || string(e.Value) != "open" {
		t.Fatalf("%+v, %v", e, err)
	}
	if err := all[0].Lock(wire.ControlBucket, wire.LeaderKey).Acquire(within(t), nil); err == nil {
		t.Fatal("another controller can lead in the cluster that was left")
	}

	// Data of one's own would be lost in a cluster, except those of the first.
	if _, err := StartServer(within(t), Options{DataDir: dirs[2], Listen: "127.0.0.1:0", Cluster: Cluster{Name: "test", Listen: at[2], Peers: at}}); err == nil || !strings.Contains(err.Error(), "data of its own") {
		t.Fatal(err)
	}
}

// leadSlowly imitates a leader that stalls when it loses its lock. stepDown waits for that loss,
// stores a last record, and announces the controller as a follower.
func leadSlowly(t *testing.T, b *Broker) (stepDown func()) {
	const address, stall = "127.0.0.1:8090", 3 * time.Second
	ctx, control := within(t), b.Bucket(wire.ControlBucket)
	self := func(key string) []byte {
		return wire.EncodeAt(wire.ControlBucket, key, wire.Leader{Head: wire.Now(), Controller: address, Incarnation: "slow"})
	}
	follower := wire.StandbyKey("slow")
	must(control.Put(ctx, follower, self(follower))) // It followed before it led.
	lock := must(control.Put(ctx, wire.LeaderKey, self(wire.LeaderKey)))
	return func() {
		for ctx.Err() == nil {
			e, err := control.Get(ctx, wire.LeaderKey)
			if err == nil && e.Seq != lock {
				break
			}
			<-time.After(10 * time.Millisecond)
		}
		<-time.After(stall)
		if _, err := b.Bucket(wire.PeriodsBucket).Put(ctx, "month", []byte("unspent")); err != nil {
			t.Errorf("the leader cannot store: %v", err)
		}
		_, _ = control.Put(ctx, follower, self(follower)) // The bucket may be deleted before the response.
	}
}

// TestKilledWhileTheClusterBegins: the first controller ended when it had filled the cluster,
// before that counts. Alone or in the cluster, it goes on with its data.
func TestKilledWhileTheClusterBegins(t *testing.T) {
	t.Parallel()
	at, dir := porttest.Addrs(t, 3), t.TempDir()
	alone := must(Open(within(t), Options{DataDir: dir}))
	must(alone.Bucket(wire.ConfigBucket).Put(within(t), "k", []byte("1")))
	alone.Close()
	var others []*Server
	for i := range 2 {
		s := must(StartServer(within(t), memberOptions(at, i+1, t.TempDir())))
		t.Cleanup(s.Stop)
		others = append(others, s)
	}

	first := must(attach(within(t), memberOptions(at, 0, dir)))
	for _, c := range first.buckets() {
		if c.Bucket == wire.ControlBucket {
			break
		}
		if err := first.awaitBucket(within(t), c, false); err != nil {
			t.Fatal(err)
		}
	}
	if err := first.bring(within(t)); err != nil {
		t.Fatal(err)
	}
	first.Close()

	alone = must(Open(within(t), Options{DataDir: dir, Cluster: Cluster{Secret: "route"}}))
	must(alone.Bucket(wire.ConfigBucket).Put(within(t), "k", []byte("2")))
	alone.Close()
	first = must(Open(within(t), memberOptions(at, 0, dir)))
	defer first.Close()
	for _, s := range others {
		b := must(Open(within(t), Options{Server: s}))
		defer b.Close()
		if e, err := b.Bucket(wire.ConfigBucket).Get(within(t), "k"); err != nil || string(e.Value) != "2" {
			t.Fatalf("%+v, %v", e, err)
		}
	}
}

// TestClusterDiffers: a controller with another secret or name says so.
func TestClusterDiffers(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(c *Cluster){
		"--cluster-secret-file": func(c *Cluster) { c.Secret = "wrong" },
		"--cluster-name":        func(c *Cluster) { c.Name = "other" },
	} {
		at := porttest.Addrs(t, 3)
		start := func(i int, change func(c *Cluster)) *Server {
			o := memberOptions(at, i, t.TempDir())
			change(&o.Cluster)
			s := must(StartServer(within(t), o))
			t.Cleanup(s.Stop)
			return s
		}
		start(0, func(*Cluster) {})
		s := start(1, change)
		b := must(attach(within(t), Options{Server: s}))
		t.Cleanup(b.Close)
		waittest.Until(t, "it says why the others cannot be reached", func() bool {
			_, err := b.begins(within(t))
			return errors.Is(err, kv.ErrUnavailable) && strings.Contains(err.Error(), want)
		})
	}
}
