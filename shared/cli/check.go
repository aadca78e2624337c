package cli

import (
	"fmt"
	"io"

	"apiproxy.internal/shared/config"
)

// PrintCheck prints what --check has found, and returns the exit code. err is for what
// is refused; doc may be nil.
func PrintCheck(out io.Writer, doc *config.Document, warnings []config.Problem, err error) int {
	shown, more := config.Problems(warnings).Listed()
	for _, w := range shown {
		fmt.Fprintln(out, "warning:", Printable(w.Error()))
	}
	if more > 0 {
		fmt.Fprintf(out, "warning: and %d more\n", more)
	}
	if err != nil {
		fmt.Fprintln(out, Printable(err.Error()))
		fmt.Fprintln(out, "configuration refused")
		return 1
	}
	if doc != nil {
		for _, name := range doc.OutdatedPlans() {
			fmt.Fprintf(out, "notice: plans.%s: the catalog has a newer version (remove this copy from the file, or run apiproxy config adopt %[1]s)\n", name)
		}
		for _, plan := range doc.Explain() {
			fmt.Fprintln(out, "plan", Printable(plan))
		}
	}
	fmt.Fprintln(out, "configuration ok")
	return 0
}

// PrintPlans prints the plans that are built in, as a part of a configuration.
func PrintPlans(out io.Writer) int {
	fmt.Fprint(out, config.BuiltInPlans)
	return 0
}
