package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"apiproxy.internal/shared/testkit/waittest"
	"apiproxy.internal/shared/wire"
)

// storedMembers is the newest sequence of the members' bucket in this server's own replica.
func storedMembers(b *Broker) uint64 {
	for _, account := range must(b.server.current().Jsz(&server.JSzOptions{Accounts: true, Streams: true})).AccountDetails {
		for _, stream := range account.Streams {
			if stream.Name == wire.Stream(wire.MembersBucket) {
				return stream.State.LastSeq
			}
		}
	}
	return 0
}

// testFormerNodes fills the list of members with the marks of earlier releases.
func testFormerNodes(t *testing.T, b *Broker, replicas ...*Broker) {
	t.Helper()
	ctx, members := within(t), b.Bucket(wire.MembersBucket)
	must(members.Put(ctx, "oldest", []byte("1")))
	for i := range manyMembers + 1 {
		must(b.js().PublishMsgAsync(members.deletion(fmt.Sprint("pod-", i))))
	}
	<-b.js().PublishAsyncComplete()
	last := must(members.Put(ctx, "pod-7", []byte("returned")))
	// A scan may read any replica, and each entry that this lacks costs a request.
	for _, replica := range replicas {
		waittest.Until(t, "each replica has the marks", func() bool { return storedMembers(replica) >= last })
	}

	reads := must(b.conn().SubscribeSync("$JS.API.STREAM.MSG.GET." + wire.Stream(wire.MembersBucket)))
	list := must(members.List(ctx, ">"))
	requests, _, err := reads.Pending()
	if err != nil || len(list) != 2 || requests < 2 || requests > manyMembers/10 {
		t.Errorf("%d entries after %d requests; %v", len(list), requests, err)
	}
	if err := reads.Unsubscribe(); err != nil {
		t.Fatal(err)
	}

	// This node returns between the listing and the removal.
	returned := make(chan error, 1)
	writes := must(b.conn().SubscribeSync(members.subject("oldest")))
	go func() {
		_, err := writes.NextMsgWithContext(ctx)
		if err == nil {
			_, err = members.Put(ctx, "pod-8", []byte("returned"))
		}
		returned <- err
	}()
	if err := members.Compact(ctx); err != nil {
		t.Fatal(err)
	}
	if err := <-returned; err != nil {
		t.Fatal(err)
	}
	if err := writes.Unsubscribe(); err != nil {
		t.Fatal(err)
	}
	keys := must(members.Keys(ctx))
	if !slices.Equal(keys, []string{"oldest", "pod-7", "pod-8"}) || string(must(members.Get(ctx, "oldest")).Value) != "1" {
		t.Errorf("left are %.200s", strings.Join(keys, " "))
	}
	for _, key := range keys {
		if err := members.Purge(ctx, key, 0); err != nil {
			t.Fatal(err)
		}
	}
}
