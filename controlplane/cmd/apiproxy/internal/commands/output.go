package commands

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"runtime/debug"
	"strings"
	"text/tabwriter"

	"apiproxy.internal/shared/cli"
)

// show prints an answer, which is JSON, in the form that --output asks for; draw writes
// the table.
func (a *app) show(text []byte, draw func(t *table)) error {
	switch a.settings.output {
	case "json":
		var out bytes.Buffer
		if err := json.Indent(&out, bytes.TrimSpace(text), "", "  "); err != nil {
			return err
		}
		_, err := fmt.Fprintln(a.Out, out.String())
		return err
	case "yaml":
		defer debug.SetGCPercent(debug.SetGCPercent(400)) // The encoder makes much garbage, and little stays.
		out, err := toYAML(text)
		if err != nil {
			return err
		}
		_, err = a.Out.Write(out)
		return err
	}
	return drawTo(a.Out, draw)
}

// table writes columns that are aligned.
type table struct{ columns *tabwriter.Writer }

func drawTo(w io.Writer, draw func(t *table)) error {
	var drawn bytes.Buffer
	t := &table{tabwriter.NewWriter(&drawn, 0, 0, 2, ' ', 0)}
	draw(t)
	_ = t.columns.Flush()
	for line := range strings.Lines(drawn.String()) { // an empty last cell leaves blanks
		if _, err := fmt.Fprintln(w, strings.TrimRight(line, " \n")); err != nil {
			return err
		}
	}
	return nil
}

// row writes one line of cells; the last one needs no width.
func (t *table) row(cells ...string) {
	for i, cell := range cells {
		cells[i] = printable(cell)
	}
	fmt.Fprintln(t.columns, strings.Join(cells, "\t"))
}

// line writes a line that belongs to no column.
func (t *table) line(format string, args ...any) {
	_ = t.columns.Flush()
	fmt.Fprintln(t.columns, printable(fmt.Sprintf(format, args...)))
	_ = t.columns.Flush()
}

// printable is cli.Printable for what others have written and must stay on one line, such as the reason of a change.
func printable(text string) string { return cli.Printable(strings.ReplaceAll(text, "\n", "?")) }

func encode(v any) []byte {
	text, _ := json.Marshal(v) // all that comes here can be encoded
	return text
}

// warn tells about what is odd, apart from the output that a script reads.
func (a *app) warn(format string, args ...any) {
	fmt.Fprintln(a.Err, "warning:", printable(fmt.Sprintf(format, args...)))
}
