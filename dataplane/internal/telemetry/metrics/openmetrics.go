package metrics

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// exemplar is one request of a histogram's bucket: where to look for an example.
type exemplar struct {
	traceID [16]byte
	latency time.Duration
	at      time.Time
}

// exemplars are the newest of each exposed bucket, the last one without an upper bound.
type exemplars [len(exposed) + 1]atomic.Pointer[exemplar]

func (e *exemplars) set(x exemplar) {
	bucket, _ := slices.BinarySearchFunc(exposed[:], x.latency, func(le, latency time.Duration) int { return int(le*time.Millisecond - latency) })
	e[bucket].Store(&x)
}

// WriteOpenMetrics writes what WritePrometheus does in the form of OpenMetrics 1.0, in which
// a bucket of api_proxy_latency can name the trace of a request. Bounds are written as in the
// other format, so that a change between them begins no new series.
func (n *Node) WriteOpenMetrics(w io.Writer) {
	lines, examples := n.samples(), map[string]string{}
	for _, p := range n.sorted() {
		p.appendExemplars(examples)
	}
	var out bytes.Buffer
	for _, name := range slices.Sorted(maps.Keys(lines)) {
		f := describe(name)
		shown, kind := name, f.kind
		if kind == "counter" { // its name must end in _total, which its family leaves out
			base, counts := strings.CutSuffix(name, "_total")
			if _, taken := lines[base]; counts && !taken {
				shown = base
			} else {
				kind = "unknown"
			}
		}
		fmt.Fprintf(&out, "# HELP %s %s\n# TYPE %s %s\n", shown, strings.ReplaceAll(f.help, `"`, `\"`), shown, strings.Replace(kind, "untyped", "unknown", 1))
		for line := range bytes.Lines(lines[name]) {
			line = bytes.TrimSuffix(line, []byte{'\n'})
			out.Write(line)
			if series, _, ok := bytes.Cut(line, []byte("} ")); ok {
				out.WriteString(examples[string(series)])
			}
			out.WriteByte('\n')
		}
	}
	out.WriteString("# EOF\n")
	_, _ = w.Write(out.Bytes())
}

// appendExemplars adds the text behind a bucket's count, by its series up to the brace.
func (p *Provider) appendExemplars(to map[string]string) {
	for i := range p.exemplars {
		x := p.exemplars[i].Load()
		if x == nil {
			continue
		}
		le := "+Inf"
		if i < len(exposed) {
			le = strconv.Itoa(int(exposed[i]))
		}
		to["api_proxy_latency_bucket{"+p.labels+","+label("le", le)] = fmt.Sprintf(` # {trace_id="%s"} %s %.3f`,
			hex.EncodeToString(x.traceID[:]), strconv.FormatFloat(float64(x.latency)/float64(time.Millisecond), 'f', 3, 64), float64(x.at.UnixMilli())/1000)
	}
}
