package broker

import (
	"strings"
	"testing"

	"apiproxy.internal/shared/wire"
)

// An overlong control line is one of the errors after which the library does not reconnect.
func TestClosedConnectionIsReplaced(t *testing.T) {
	for _, kind := range []string{"external", "embedded"} {
		t.Run(kind, func(t *testing.T) {
			states, reports := make(chan bool, 100), make(chan string, 100)
			opts := Options{Listen: "127.0.0.1:0", Secret: secret, OnState: func(connected bool) { states <- connected }}
			if kind == "external" {
				opts.Listen, opts.URL, opts.Secret = "", external(t, exampleOptions(t)).ClientURL(), controllerSecret
			}
			s := open(t, opts)
			if err := s.OnReport(func(node string, _ []byte) { reports <- node }); err != nil {
				t.Fatal(err)
			}
			n := s.node("node-1")
			for range 2 {
				old := s.conn()
				_ = old.Publish(strings.Repeat("x", 100_000), nil)
				if <-states || !<-states || !old.IsClosed() {
					t.Fatalf("the connection was not lost and replaced:\n%s", s.logged())
				}
				must(s.Bucket(wire.ConfigBucket).Put(within(t), "k", []byte("1")))
				must(s.Bucket(wire.ConfigBucket).Get(within(t), "k"))
				_ = n.Publish(wire.ReportSubject("node-1"), []byte("x"))
				expect(t, reports, "node-1")
			}
			if !strings.Contains(strings.ToLower(s.logged()), "opening another\" error=\"nats: maximum control line exceeded") {
				t.Errorf("the log lacks the reason:\n%s", s.logged())
			}
		})
	}
}
