package price

import "testing"

func TestDecodedQuery(t *testing.T) {
	m := Compile(plan(t, `{query: "days=max", cost: 100}, {query: "ids=a%2Cb", cost: 5}, {query: "q=a b", cost: 7}`))
	for query, want := range map[string]string{"a=1&d%61ys=m%61x": "100 100", "ids=a%2Cb": "5 5", "q=a+b": "7 7", "q=a%26days=max": "1 1", "q=a;days=max": "1 1"} {
		if got := show(m.Request([]byte("GET"), []byte("/"), []byte(query), nil).Price()); got != want {
			t.Errorf("%s costs %s, want %s", query, got, want)
		}
	}
}
