package statusview

import (
	"math"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/shared/status"
)

// plain makes the spaces that do not break visible as ordinary ones.
func plain(s string) string { return strings.NewReplacer(thin, " ", nbsp, " ").Replace(s) }

func TestNumbers(t *testing.T) {
	for _, c := range []struct{ got, want string }{
		{english.perSecond(0), "0/s"},
		{english.perSecond(0.001), "< 0.01/s"},
		{english.perSecond(0.25), "0.25/s"},
		{english.perSecond(9.994), "9.99/s"},
		{english.perSecond(9.995), "10.0/s"},
		{english.perSecond(212), "212.0/s"},
		{english.perSecond(1234.5), "1 234.5/s"},
		{english.perSecond(12345.6), "12 346/s"},
		{english.perSecond(1e12), "> 1 000 000 000 000/s"},
		{english.perSecond(math.NaN()), "–/s"},
		{english.perSecond(-1.5), "-1.50/s"},

		{english.limitRate(300), "300/s"},
		{english.limitRate(1.5), "1.5/s"},
		{english.limitRate(1e9), "1 000 000 000/s"},
		{english.limitRate(0), "0/s"},
		{english.limitRate(0.5), "30/min"},
		{english.limitRate(5.0 / 60), "5/min"},
		{english.limitRate(1.0 / 60), "1/min"},
		{english.limitRate(10.0 / 3600), "10/h"},
		{english.limitRate(5.0 / 86400), "5/day"},

		{english.percent(1), "100 %"},
		{english.percent(0.99999), "99.9 %"},
		{english.percent(0.71), "71.0 %"},
		{english.percent(0.285), "28.5 %"},
		{english.percent(0.0004), "< 0.1 %"},
		{english.percent(0), "0 %"},

		{english.millis(0), "–"},
		{english.millis(0.04), "0.0 ms"},
		{english.millis(3.25), "3.3 ms"},
		{english.millis(12), "12 ms"},
		{english.millis(999.5), "1.0 s"},
		{english.millis(12345), "12 s"},

		{english.size(0), "0 B"},
		{english.size(1023), "1 023 B"},
		{english.size(1024), "1.0 KiB"},
		{english.size(3565158), "3.4 MiB"},
		{english.size(1 << 30), "1.0 GiB"},
		{english.size(200 << 20), "200 MiB"},
		{english.size(math.MaxInt64), "8 192 PiB"},

		{english.span(210), "0.2 s"},
		{english.span(12_900), "12 s"},
		{english.span(60_000), "1 min"},
		{english.span(3_600_000), "1 h"},
		{english.span(47 * 3_600_000), "47 h"},
		{english.span(48 * 3_600_000), "2 d"},
		{english.span(-5), "0.0 s"},

		{english.ago(at, at.Add(-5*time.Minute)), "5 min ago"},
		{english.ago(at, at.Add(time.Second)), "0 s ago"},
		{english.in(at, at.Add(12*time.Second)), "in 12 s"},
		{english.in(at, at), "now"},
		{english.count(1234), "1 234"},
		{english.count(999), "999"},
		{english.plural(1, "node"), "1 node"},
		{english.plural(0, "node"), "0 nodes"},
		{clock(time.Time{}), "–"},
	} {
		if plain(c.got) != c.want {
			t.Errorf("got %q, want %q", plain(c.got), c.want)
		}
	}
}

func TestNotes(t *testing.T) {
	p := troubled()
	want := []string{
		"bad Breaker held open: zerion", "bad API key missing: alchemy", "bad Node gone: node-2", "bad Refusing limited traffic, no share: node-3",
		"bad Quota of the account spent: alchemy/main", "bad Budget of a caller spent: backfill/alchemy", "bad API key rejected by the provider: alchemy/spare/b",
		"warn Rate limit reached: alchemy", "warn Breaker of an account open: alchemy/elsewhere", "warn Breaker half open: coingecko",
		"warn Node silent: node-3", "warn Node draining: node-4",
		"warn Disconnected from the leader, using its last share: node-1", "warn Node runs an old configuration: node-1", "warn Store not complete: nats-2 lacks the last 12 changes, nats-3 is unavailable",
	}
	var got []string
	for _, n := range english.newView(p).Notes {
		got = append(got, n.Level+" "+n.What+": "+n.Who)
	}
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Errorf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if v := english.newView(calm()); v.Level != ok || len(v.Notes) != 0 {
		t.Errorf("a calm cluster: %s, %v", v.Level, v.Notes)
	}
	meant := calm()
	meant.Status.Nodes[0].State, meant.Status.Nodes[0].Left = status.Gone, true
	if v := english.newView(meant); v.Level != ok || len(v.Notes) != 0 || v.LeftNodes[0].State != "left" {
		t.Errorf("a node that has left: %s, %v, %s", v.Level, v.Notes, v.LeftNodes[0].State)
	}
	many := calm()
	for i := range many.Status.Nodes {
		many.Status.Nodes[i].State = status.Gone
	}
	for len(many.Status.Nodes) < 9 {
		many.Status.Nodes = append(many.Status.Nodes, many.Status.Nodes[0])
	}
	if who := english.newView(many).Notes[0].Who; who != "node-1, node-2, node-3, node-1, node-1, node-1 and 3 more" {
		t.Errorf("nine nodes are named as %s", who)
	}
}

func TestEventText(t *testing.T) {
	for data, want := range map[string]string{
		`{"provider":"zerion","from":"closed","to":"half_open","failures":5}`:     "zerion, closed → half open, failures 5",
		`{"provider":"zerion","state":"open","reason":"tests","author":"kim"}`:    "zerion, open, author kim, reason tests",
		`{"revision":8,"nodes":["a","b"],"ok":true,"why":null,"more":{"x":1}}`:    "revision 8, more …, nodes a b, ok yes",
		`{"node":"node-1","to":"gone","big":12345678901234567,"time":"whenever"}`: "node-1, gone, big 12345678901234567",
		`[]`: "", `null`: "", `nonsense`: "", ``: "",
	} {
		if got := english.newEventView(Event{Name: "x", Data: []byte(data)}).Text; got != want {
			t.Errorf("%s: %q, want %q", data, got, want)
		}
	}
}

func TestWindows(t *testing.T) {
	moment := func(after time.Duration) *time.Time { return new(at.Add(after)) } // at is the 2nd, 03:04
	const day = 24 * time.Hour
	for _, row := range []struct {
		w           status.Window
		text, level string
	}{
		{status.Window{Name: "month", Limit: 30e6, Used: 18.7e6, ResetsAt: moment(13 * day), Forecast: moment(9 * day)}, "Limit per month: 62 % used, lasts until the 11th", warn},
		{status.Window{Name: "month", Limit: 100, ResetsAt: moment(20 * day)}, "Limit per month: 0 % used, renews on the 22nd", ok},
		{status.Window{Name: "month", Limit: 100, Used: 0.1, ResetsAt: moment(29 * day)}, "Limit per month: < 1 % used, renews on the 31st", ok},
		{status.Window{Name: "month", Limit: 100, Used: 99.99, ResetsAt: moment(21 * day), Forecast: moment(time.Hour)}, "Limit per month: 99 % used, lasts until 04:04", warn},
		{status.Window{Name: "day", Limit: 100, Used: 130, ResetsAt: moment(10 * time.Hour), Forecast: &at}, "Limit per day: 100 % used, spent until 13:04", bad},
		{status.Window{Name: "throughput", Limit: 5000, Used: 1250}, "Limit “throughput”: 25 % used", ok},
		{status.Window{}, "Limit “”: 0 % used", ok},
	} {
		if v := english.newWindowView(at, "CU", row.w); plain(v.Text) != row.text || v.Level != row.level {
			t.Errorf("%q %s, want %q %s", v.Text, v.Level, row.text, row.level)
		}
	}
	for x, want := range map[float64]string{0: "0", 812: "812", 0.5: "0.5", 1500: "1.5k", 18.6e6: "18.6M", 30e6: "30M", 1e12: "1 000G"} {
		if got := plain(english.amount(x)); got != want {
			t.Errorf("%v is %q, want %q", x, got, want)
		}
	}
}
