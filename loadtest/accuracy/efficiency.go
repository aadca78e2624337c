package accuracy

import (
	"context"
	"io"

	"apiproxy.internal/loadtest/internal/efficiency"
)

// EfficiencyParts are the workloads of Efficiency.
var EfficiencyParts = efficiency.Parts

// DefaultMix is the calls of the workload bill: a wallet backend with indexers.
const DefaultMix = efficiency.DefaultMix

// Efficiency measures what JSON-RPC traffic costs in units, bytes, latency and CPU time. It is
// here for programs that use the released name; make efficiency does not.
type Efficiency efficiency.Efficiency

// Run prints a Markdown table, row by row. It fails if a target is missed.
func (e *Efficiency) Run(ctx context.Context, out io.Writer) error {
	return (*efficiency.Efficiency)(e).Run(ctx, out)
}
