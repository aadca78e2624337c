package forward

import (
	"testing"
)

func TestVia(t *testing.T) {
	own := Via("abc")
	for _, row := range []struct {
		lines []string
		loops bool
		sent  string
	}{
		{nil, false, "Via: 1.1 api-proxy-abc\r\n"},
		// Networks in front of us stay unknown to the provider.
		{[]string{"Via: 1.1 edge (Varnish/7.1), 2 a.test:80"}, false, "Via: 1.1 api-proxy-abc\r\n"},
		// Other clusters of ours do not: the way back may lead over them.
		{[]string{"Via: 1.1 edge, 1.1 api-proxy-x", "Host: a", "VIA:\t1.1 API-proxy-y-1 ,"}, false, "Via: 1.1 api-proxy-x, 1.1 API-proxy-y-1, 1.1 api-proxy-abc\r\n"},
		// What only looks like one of ours.
		{[]string{"Via: 1.1 api-proxy-, 1.1 api-proxy-a b, 1.1 api-proxy-x (1), api-proxy-x, 1.0 api-proxy-x"}, false, "Via: 1.1 api-proxy-abc\r\n"},
		{[]string{"Via: 1.1 api-proxy-abcd, 1.1 api-proxy-ab"}, false, "Via: 1.1 api-proxy-abcd, 1.1 api-proxy-ab, 1.1 api-proxy-abc\r\n"},
		{[]string{"Via: 1.1 edge,1.1 api-proxy-ABC"}, true, ""},
		{[]string{"Via: 1.1 api-proxy-abc"}, true, ""},
	} {
		fields, loops := parse(t, row.lines...), false
		for _, f := range fields {
			loops = loops || Loops(f.Value, own)
		}
		if loops != row.loops {
			t.Errorf("%q: a loop is %v, want %v", row.lines, loops, row.loops)
		}
		if got := string(appendVia(nil, fields, own)); !loops && got != row.sent {
			t.Errorf("%q: sent is %q, want %q", row.lines, got, row.sent)
		}
	}
}
