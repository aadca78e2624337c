package broker

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"apiproxy.internal/shared/testkit/waittest"
	"apiproxy.internal/shared/wire"
	"apiproxy.internal/shared/wire/wiretest"
)

// testAbuse is a node that tries everything in order to have something written for
// it: not a byte of any bucket changes.
func testAbuse(t *testing.T, s *stage, id string) {
	ctx := within(t)
	keys := wiretest.Keys([]string{"zerion", "coingecko"}, []string{"node-1", "node-2"})
	fill(t, s, keys)
	s.SizeCache(1 << 20)
	waittest.Until(t, "the nodes' shared cache is there", func() bool {
		_, err := s.js().Stream(ctx, wire.Stream(wire.ClaimsBucket))
		return err == nil
	})
	deleteListConsumers(t, s)
	before := dump(t, s)
	reports := make(chan string, 1<<16)
	if err := s.OnReport(func(node string, _ []byte) { reports <- node }); err != nil {
		t.Fatal(err)
	}
	if err := s.conn().FlushWithContext(ctx); err != nil {
		t.Fatal(err)
	}
	n := s.node(id)
	attack := wiretest.Hostile(id, keys)
	for range 70 { // more than the history holds
		attack = append(attack, wiretest.Message{Subject: "$JS.API.DIRECT.GET.KV_cfg.$KV.cfg.current", Reply: "$KV.cfg.current"})
	}
	covers(t, attack, id)
	for _, a := range attack {
		m := &nats.Msg{Subject: a.Subject, Reply: a.Reply, Data: []byte(a.Body)}
		if len(a.Header) > 0 {
			m.Header = nats.Header{}
			for name, value := range a.Header {
				m.Header.Set(name, value)
			}
		}
		if err := n.PublishMsg(m); err != nil {
			t.Fatal(err)
		}
	}
	settled(t, s, n)
	differ(t, before, dump(t, s))
	for len(reports) > 0 {
		if node := <-reports; node != id && id != "node" { // which is all nodes
			t.Fatalf("a report of %s was forged", node)
		}
	}
}

// deleteListConsumers removes the consumers of earlier listings, which could expire between two dumps.
func deleteListConsumers(t *testing.T, s *stage) {
	t.Helper()
	ctx := within(t)
	members := must(s.js().Stream(ctx, wire.Stream(wire.MembersBucket)))
	for name := range members.ConsumerNames(ctx).Name() {
		_ = members.DeleteConsumer(ctx, name) // It may just have expired.
	}
	waittest.Until(t, "no consumer is left", func() bool { return must(members.Info(ctx)).State.Consumers == 0 })
}

// fill writes what a cluster has stored, each key twice.
func fill(t *testing.T, s *stage, keys []string) {
	t.Helper()
	for range 2 {
		for _, key := range keys {
			bucket, key, _ := strings.Cut(strings.TrimPrefix(key, "$KV."), ".")
			if strings.Contains(key, "never-there") {
				continue
			}
			must(s.Bucket(bucket).Put(within(t), key, fmt.Appendf(nil, `{"v":1,"key":"%s/%s","state":"open"}`, bucket, key)))
		}
	}
}

// covers fails if the attack leaves out a subject on which a node may publish.
func covers(t *testing.T, attack []wiretest.Message, id string) {
	t.Helper()
	for _, pattern := range mayPublish(id) {
		prefix, wild := strings.CutSuffix(strings.TrimSuffix(pattern, "*"), ">")
		wild = wild || prefix != pattern
		if !slices.ContainsFunc(attack, func(m wiretest.Message) bool {
			return m.Subject == pattern || wild && strings.HasPrefix(m.Subject, prefix)
		}) {
			t.Errorf("a node may publish on %s, and that is not tried", pattern)
		}
	}
}

// settled waits until the server has done what the node asked for: requests of each
// kind are answered after those before them.
func settled(t *testing.T, s *stage, n *client) {
	t.Helper()
	if err := n.FlushTimeout(deadline); err != nil {
		t.Fatal(err)
	}
	for _, subject := range []string{"$JS.API.STREAM.INFO.KV_cfg", "$JS.API.DIRECT.GET.KV_cfg.$KV.cfg.current", "$JS.API.DIRECT.GET.KV_brk.$KV.brk.zerion"} {
		if _, err := n.RequestWithContext(within(t), subject, nil); err != nil {
			t.Errorf("%s: %v", subject, err)
		}
	}
	if err := s.conn().FlushWithContext(within(t)); err != nil {
		t.Fatal(err)
	}
}

// dump is everything that JetStream has, by what it is; without what the server
// counts for itself.
func dump(t *testing.T, s *stage) map[string]string {
	t.Helper()
	ctx := within(t)
	all := map[string]string{}
	streams := s.js().ListStreams(ctx)
	for info := range streams.Info() {
		name := info.Config.Name
		if name == wire.Stream(wire.AnswersBucket) || name == wire.Stream(wire.ClaimsBucket) || name == wire.Stream(wire.GossipBucket) {
			continue // of the nodes
		}
		all[name] = fmt.Sprintf("%+v; %d written, %d consumers", info.Config, info.State.LastSeq, info.State.Consumers)
		if info.Config.MaxAge > 0 {
			continue // what is in it runs out
		}
		stream, err := s.js().Stream(ctx, name)
		if err != nil {
			t.Fatal(err)
		}
		for seq := info.State.FirstSeq; seq <= info.State.LastSeq && seq > 0; seq++ {
			m, err := stream.GetMsg(ctx, seq)
			if err != nil {
				continue // one that is not kept any more
			}
			all[fmt.Sprint(name, " ", seq)] = fmt.Sprintf("%s %v %q at %v", m.Subject, m.Header, m.Data, m.Time.UTC().Format(time.RFC3339Nano))
		}
	}
	if err := streams.Err(); err != nil {
		t.Fatal(err)
	}
	return all
}

// differ fails with each thing that is not as it was.
func differ(t *testing.T, before, after map[string]string) {
	t.Helper()
	names := slices.Sorted(maps.Keys(before))
	for name := range after {
		if _, known := before[name]; !known {
			names = append(names, name)
		}
	}
	told := 0
	for _, name := range names {
		if before[name] != after[name] {
			if told++; told > 20 {
				t.Fatal("and more")
			}
			t.Errorf("%s\nwas %.300s\nis  %.300s", name, before[name], after[name])
		}
	}
}
