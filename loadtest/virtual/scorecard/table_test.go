package scorecard

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// figures are the values of one row, by column.
type figures map[string]float64

// table has figures by the name of their row.
type table map[string]figures

func (t table) names() []string { return slices.Sorted(maps.Keys(t)) }

func (t table) sum(rows []string) figures {
	total := figures{}
	for _, row := range rows {
		for name, value := range t[row] {
			total[name] += value
		}
	}
	return total
}

// format returns the rows as tab-separated values, below a header.
func (t table) format(columns []column) string {
	var text strings.Builder
	text.WriteString("row")
	for _, c := range columns {
		fmt.Fprintf(&text, "\t%s", c.name)
	}
	for _, row := range t.names() {
		fmt.Fprintf(&text, "\n%s", row)
		for _, c := range columns {
			fmt.Fprintf(&text, "\t%.0f", t[row][c.name])
		}
	}
	return text.String() + "\n"
}

func (t table) write(path string, columns []column) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(t.format(columns)), 0o644)
}

// readTable returns an empty table if the file does not exist.
func readTable(path string) (table, error) {
	text, err := os.ReadFile(path)
	if err != nil && !os.IsNotExist(err) {
		return nil, err
	}
	header, body, _ := strings.Cut(string(text), "\n")
	columns := strings.Split(header, "\t")
	t := table{}
	for line := range strings.Lines(body) {
		fields := strings.Fields(line)
		if len(fields) != len(columns) {
			return nil, fmt.Errorf("%s: the line %q must have %d fields", path, line, len(columns))
		}
		row := figures{}
		for i := 1; i < len(fields); i++ {
			row[columns[i]], err = strconv.ParseFloat(fields[i], 64)
			if err != nil {
				return nil, fmt.Errorf("%s: row %s: %w", path, fields[0], err)
			}
		}
		t[fields[0]] = row
	}
	return t, nil
}
