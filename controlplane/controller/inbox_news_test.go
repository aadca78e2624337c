package controller

import (
	"reflect"
	"testing"

	"apiproxy.internal/shared/status"
	"apiproxy.internal/shared/wire"
)

func TestNewsOfReplacedReportsAreKept(t *testing.T) {
	b := newInbox()
	var want []wire.ChainNews
	const reports = 2 * maxNews
	for i := range int64(reports) {
		r := wire.Report{Head: wire.Now(), Node: "a", Incarnation: "1", Nonce: i + 1, State: status.Live}
		if i < reports-2 { // the last two are heartbeats
			news := wire.ChainNews{Chain: 9, Lineage: []wire.Block{{Number: uint64(i + 1)}}, Age: 5}
			r.Chains = []wire.ChainNews{news}
			news.Age += reports - r.Nonce
			want = append(want, news)
		}
		b.put("a", wire.Encode(r))
	}
	got, err := wire.Decode[wire.Report](b.take(t.Context())["a"])
	if err != nil {
		t.Fatal(err)
	}
	b.recoverNews("a", &got)
	want = want[len(want)-maxNews:]
	if !reflect.DeepEqual(got.Chains, want) || len(b.news) != 0 {
		t.Errorf("got %v, want %v; %d nodes are left", got.Chains, want, len(b.news))
	}
}
