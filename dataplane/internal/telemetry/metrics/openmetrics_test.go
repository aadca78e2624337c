package metrics

import (
	"bytes"
	"regexp"
	"strings"
	"testing"
	"time"

	"apiproxy.internal/dataplane/internal/outcome"
)

func TestOpenMetrics(t *testing.T) {
	n := busy()
	p := n.Provider("zerion")
	for _, latency := range []time.Duration{30 * time.Millisecond, 50 * time.Millisecond, 50*time.Millisecond + 1, time.Hour} {
		p.Observe(Observation{Method: outcome.MethodGet, Status: 200, Latency: latency, Trace: [16]byte{0x4b, 15: byte(latency / time.Millisecond)}})
	}
	var out, plain bytes.Buffer
	n.WriteOpenMetrics(&out)
	n.WritePrometheus(&plain)
	page := out.String()
	if !strings.HasSuffix(page, "\n# EOF\n") || strings.Contains(plain.String(), "trace_id") {
		t.Error("an end is missing, or the other format has exemplars")
	}
	for _, want := range []string{
		// The newest of each bucket, by its upper bound.
		`api_proxy_latency_bucket\{provider="zerion",le="50"\} \d+ # \{trace_id="4b0{28}32"\} 50\.000 \d+\.\d{3}`,
		`api_proxy_latency_bucket\{provider="zerion",le="100"\} \d+ # \{trace_id="4b0{28}32"\} 50\.000 \d+\.\d{3}`,
		`api_proxy_latency_bucket\{provider="zerion",le="\+Inf"\} \d+ # \{trace_id="4b0{28}80"\} 3600000\.000 \d+\.\d{3}`,
		`api_proxy_latency_bucket\{provider="zerion",le="250"\} \d+`,
		`# TYPE api_proxy_requests counter`,
		`api_proxy_requests_total\{provider="zerion",method="GET"\} \d+`,
		// A counter whose name does not end in _total has no type there.
		`# TYPE api_proxy_requests_by_status unknown`,
		// Neither has one whose name without _total is another family's.
		`# TYPE go_memstats_alloc_bytes gauge`,
		`# TYPE go_memstats_alloc_bytes_total unknown`,
	} {
		if !regexp.MustCompile(`(?m)^` + want + `$`).MatchString(page) {
			t.Errorf("no line is %s", want)
		}
	}
	seen := map[string]bool{}
	for _, m := range regexp.MustCompile(`(?m)^# TYPE (\S+) (\S+)$`).FindAllStringSubmatch(page, -1) {
		if seen[m[1]] {
			t.Errorf("%s is there twice", m[1])
		}
		seen[m[1]] = true
		if m[2] == "counter" && strings.Contains(page, "\n"+m[1]+"{") {
			t.Errorf("a sample of the counter %s does not end in _total", m[1])
		}
	}
}

// One line outside the grammar of OpenMetrics 1.0 fails a whole scrape.
func TestOpenMetricsGrammar(t *testing.T) {
	const (
		name   = `[a-zA-Z_:][a-zA-Z0-9_:]*`
		text   = `([^"\\]|\\["\\n])*`
		labels = `\{(` + name + `="` + text + `"(,` + name + `="` + text + `")*)?\}`
		number = ` ([-+]?[0-9.]+(e[-+]?[0-9]+)?|[-+]Inf|NaN)`
		sample = name + `(` + labels + `)?` + number + `( # ` + labels + number + number + `)?`
	)
	valid := regexp.MustCompile(`^(# EOF|# HELP ` + name + ` ` + text + `|# TYPE ` + name + ` (counter|gauge|histogram|summary|unknown)|` + sample + `)\n$`)
	var out bytes.Buffer
	busy().WriteOpenMetrics(&out)
	for line := range strings.Lines(out.String()) {
		if !valid.MatchString(line) {
			t.Errorf("invalid: %s", line)
		}
	}
}
