package usage

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// CSV returns the header and the rows of a report. Spreadsheets refer to columns by their place, so new ones
// go to the end.
func CSV(by string, rows []Row) [][]string {
	header := []string{"key", "requests", "charged", "refused", "saved", "unit", "currency", "money_spent", "money_saved", "money_forecast", "provider"}
	if by == ByCost {
		header = append(header, "rule", "calls")
	}
	lines := [][]string{header}
	for _, r := range rows {
		amounts := []string{Text(r.Key), strconv.FormatInt(r.Requests, 10), r.Charged.String(), r.Refused.String(), r.Saved.String(), Text(r.Unit)}
		line := slices.Concat(amounts, r.Money.Cells(), []string{Text(r.Provider), Text(r.Rule), strconv.FormatInt(r.Calls, 10)})
		lines = append(lines, line[:len(header)])
	}
	return lines
}

// Cells are the four columns about money; m may be nil.
func (m *Money) Cells() []string {
	cells := make([]string, 4)
	if m == nil {
		return cells
	}
	cells[0] = Text(m.Currency)
	for i, amount := range []*float64{&m.Spent, &m.Saved, m.Forecast} {
		if amount != nil {
			cells[i+1] = strconv.FormatFloat(*amount, 'f', -1, 64)
		}
	}
	return cells
}

var notText = regexp.MustCompile(`(?i)^([-=+@\s]|[0-9][-0-9e./:]*$|(true|false)$)`)

// Text is a name as a cell of CSV: with an apostrophe where a spreadsheet would take it for a
// formula or a value. A date stays one.
func Text(name string) string {
	if _, err := time.Parse(time.DateOnly, name); err != nil && notText.MatchString(name) {
		name = "'" + name
	}
	return strings.ReplaceAll(name, ";", ",") // where semicolons separate cells, a formula could follow one
}
