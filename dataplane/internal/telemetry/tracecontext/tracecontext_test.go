package tracecontext

import (
	"bytes"
	"strings"
	"testing"

	"apiproxy.internal/dataplane/internal/codec/http1"
)

const (
	trace = "4bf92f3577b34da6a3ce929d0e0e4736"
	span  = "00f067aa0ba902b7"
)

// The rows are those of the recommendation, §3.2 and §4.
func TestParse(t *testing.T) {
	for text, want := range map[string]string{ // the traceparent that names the same span; empty = it is ignored
		"00-" + trace + "-" + span + "-01": "00-" + trace + "-" + span + "-01",
		"00-" + trace + "-" + span + "-00": "00-" + trace + "-" + span + "-00",
		// Of the flags only one has a meaning.
		"00-" + trace + "-" + span + "-ff": "00-" + trace + "-" + span + "-01",
		"00-" + trace + "-" + span + "-02": "00-" + trace + "-" + span + "-00",
		// Later versions are read as far as they are known.
		"cc-" + trace + "-" + span + "-01":       "00-" + trace + "-" + span + "-01",
		"cc-" + trace + "-" + span + "-01-other": "00-" + trace + "-" + span + "-01",
		"cc-" + trace + "-" + span + "-01-":      "00-" + trace + "-" + span + "-01",
		"cc-" + trace + "-" + span + "-01.other": "",
		"cc-" + trace + "-" + span + "-012":      "",
		"00-" + trace + "-" + span + "-01-other": "",
		"ff-" + trace + "-" + span + "-01":       "",

		"00-" + strings.Repeat("0", 32) + "-" + span + "-01":  "",
		"00-" + trace + "-" + strings.Repeat("0", 16) + "-01": "",
		"00-" + strings.ToUpper(trace) + "-" + span + "-01":   "",
		"00-" + trace + "-" + strings.ToUpper(span) + "-01":   "",
		"0A-" + trace + "-" + span + "-01":                    "",
		"00-" + trace + "-" + span + "-0g":                    "",
		"00-" + trace + "-" + span + "-1":                     "",
		"00-" + trace + "-" + span:                            "",
		"00-" + trace[1:] + "-" + span + "-001":               "",
		"00_" + trace + "-" + span + "-01":                    "",
		"00-" + trace + "_" + span + "-01":                    "",
		"00-" + trace + "-" + span + "_01":                    "",
		"00-." + trace[1:] + "-" + span + "-01":               "",
		"":                                                    "", "00": "", "-": "",
	} {
		c, got := Parse([]byte(text)), ""
		if c.IsValid() {
			got = string(c.Append(nil))
		}
		if got != want {
			t.Errorf("%q is read as %q, want %q", text, got, want)
		}
	}
}

func TestRead(t *testing.T) {
	const good, other = "00-" + trace + "-" + span + "-01", "00-" + trace + "-1111111111111111-01"
	for name, row := range map[string]struct {
		head string
		want bool
	}{
		"none":                    {"Host: a\r\n", false},
		"in any case":             {"Host: a\r\nTraceParent: " + good + "\r\n", true},
		"with blanks around":      {"traceparent:  " + good + " \r\n", true},
		"twice":                   {"traceparent: " + good + "\r\ntraceparent: " + other + "\r\n", false},
		"the same twice":          {"traceparent: " + good + "\r\ntraceparent: " + good + "\r\n", false},
		"a malformed one before":  {"traceparent: x\r\ntraceparent: " + good + "\r\n", false},
		"two in one":              {"traceparent: " + good + "," + other + "\r\n", false},
		"a state without a trace": {"tracestate: a=b\r\n", false},
	} {
		fields, err := http1.ParseFields(nil, []byte(row.head))
		if err != nil {
			t.Fatal(err)
		}
		if got, ok := Read(fields); ok != row.want {
			t.Errorf("%s: %+v, want one: %v", name, got, row.want)
		}
	}
}

// Random numbers that happen to be 0 make valid ids, too.
func TestBegin(t *testing.T) {
	for _, c := range []Context{Begin(0, 0, 0), Begin(1<<63, 0, 1<<64-1), Begin(0, 0, 1<<64-1).Child(1)} {
		if got := Parse(c.Append(nil)); got != c {
			t.Errorf("%+v is read back as %+v", c, got)
		}
	}
	parent := Begin(1, 2, 3)
	if a, b := parent.Child(1), parent.Child(2); a == b || a == parent || a.TraceID != parent.TraceID {
		t.Errorf("the children of %+v are %+v and %+v", parent, a, b)
	}
	if got := string(Context{}.AppendTraceID(nil)); got != "" {
		t.Errorf("no trace has the id %q", got)
	}
}

// Whatever strangers send: what is accepted names the same trace and span for the next one.
func FuzzParse(f *testing.F) {
	f.Add([]byte("00-" + trace + "-" + span + "-01"))
	f.Add([]byte("cc-" + trace + "-" + span + "-ff-x"))
	f.Add([]byte("00-" + trace + "-" + span + "-01-"))
	f.Fuzz(func(t *testing.T, text []byte) {
		c := Parse(text)
		if !c.IsValid() {
			if c != (Context{}) {
				t.Fatalf("%q is refused, and leaves %+v", text, c)
			}
			return
		}
		out := c.Append(nil)
		if !bytes.Equal(out[2:flagsAt], text[2:flagsAt]) || Parse(out) != c || !bytes.Contains(text, c.AppendTraceID(nil)) {
			t.Fatalf("%q is passed on as %q", text, out)
		}
	})
}

func TestAllocations(t *testing.T) {
	fields := []http1.Field{{Name: []byte("host"), Value: []byte("a")}, {Name: []byte("traceparent"), Value: []byte("00-" + trace + "-" + span + "-01")}}
	dst := make([]byte, 0, 64)
	if n := testing.AllocsPerRun(100, func() {
		c, _ := Read(fields)
		c.Child(1).Append(dst)
	}); n != 0 {
		t.Errorf("%v allocations, want 0", n)
	}
}
