package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/shared/wire"
)

// testFormerNodes fills the list of members with the marks of earlier releases.
func testFormerNodes(t *testing.T, b *Broker) {
	t.Helper()
	ctx, members := within(t), b.Bucket(wire.MembersBucket)
	must(members.Put(ctx, "oldest", []byte("1")))
	for i := range manyMembers + 1 {
		must(b.js.PublishMsgAsync(members.deletion(fmt.Sprint("pod-", i))))
	}
	<-b.js.PublishAsyncComplete()
	must(members.Put(ctx, "pod-7", []byte("returned")))

	reads := must(b.conn.SubscribeSync("$JS.API.STREAM.MSG.GET." + wire.Stream(wire.MembersBucket)))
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
	writes := must(b.conn.SubscribeSync(members.subject("oldest")))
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
