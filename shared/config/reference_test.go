package config

import (
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// fieldRow is a row of a table of fields in docs/reference/configuration.md.
type fieldRow struct{ fields, fallback, values, meaning string }

var (
	codeSpan    = regexp.MustCompile("`([^`]+)`")
	sectionLink = regexp.MustCompile(`\]\(#([a-z-]+)\)`)
	chosenName  = regexp.MustCompile(`[A-Z]+`)
	thousands   = regexp.MustCompile(`(\d),(\d)`)
)

// TestReferencePage compares docs/reference/configuration.md with the schema. A setting counts as
// documented only if the tables lead to it from the top level, so a word elsewhere is not enough.
func TestReferencePage(t *testing.T) {
	rows := referenceRows(t)
	settings := currentSchema()
	for _, pattern := range sortedKeys(rows) {
		if settings[pattern] == nil {
			t.Errorf("the page has %s, which is no setting", pattern)
		}
	}
	for _, pattern := range sortedKeys(settings)[1:] {
		row, found := rows[pattern]
		if !found {
			// An object or map needs no row of its own, because its members are checked.
			isBelow := func(other string) bool { return strings.HasPrefix(other, pattern+".") }
			if !slices.ContainsFunc(sortedKeys(settings), isBelow) {
				t.Errorf("the page has no row for %s", pattern)
			}
			continue
		}
		if row.fallback == "" || row.values == "" || row.meaning == "" {
			t.Errorf("the row of %s lacks its default, values or meaning", pattern)
		}
		tag := reflect.StructTag(settings[pattern].describe())
		wantWords(t, pattern, row.values, strings.Replace(tag.Get("range"), "..", " to ", 1))
		wantWords(t, pattern, row.values, strings.Fields(tag.Get("oneof"))...)
		wantWords(t, pattern, row.fallback, strings.Split(strings.Trim(tag.Get("default"), "[]"), ",")...)
	}
}

// referenceRows returns the rows of the page by the patterns of their settings.
func referenceRows(t *testing.T) map[string]fieldRow {
	t.Helper()
	text, err := os.ReadFile("../../docs/reference/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := map[string]fieldRow{}
	collectFields(fieldTables(string(text)), "top-level", "", rows)
	return rows
}

// wantWords checks that a cell has each phrase as whole words.
func wantWords(t *testing.T, pattern, cell string, phrases ...string) {
	t.Helper()
	plain := thousands.ReplaceAllString(cell, "$1$2")
	plain = strings.NewReplacer("`", "", ",", "", ";", "").Replace(plain)
	for _, phrase := range phrases {
		if phrase != "" && !strings.Contains(" "+plain+" ", " "+phrase+" ") {
			t.Errorf("the row of %s says %q, which lacks %q", pattern, cell, phrase)
		}
	}
}

// fieldTables returns the rows of the four-column tables, by the anchor of their section.
func fieldTables(page string) map[string][]fieldRow {
	tables := map[string][]fieldRow{}
	section := ""
	for line := range strings.Lines(page) {
		line = strings.TrimSpace(line)
		if title, ok := strings.CutPrefix(line, "## "); ok {
			section = strings.ReplaceAll(strings.ToLower(title), " ", "-")
		}
		cells := strings.Split(line, "|")
		if !strings.HasPrefix(line, "| `") || len(cells) != 6 {
			continue
		}
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		tables[section] = append(tables[section], fieldRow{cells[1], cells[2], cells[3], cells[4]})
	}
	return tables
}

// collectFields adds the rows of a section by their patterns below parent, and follows the links
// in their values to the sections of nested objects.
func collectFields(tables map[string][]fieldRow, section, parent string, rows map[string]fieldRow) {
	for _, row := range tables[section] {
		for _, field := range codeSpan.FindAllStringSubmatch(row.fields, -1) {
			pattern := parent + chosenName.ReplaceAllString(field[1], "*")
			rows[pattern] = row
			if link := sectionLink.FindStringSubmatch(row.values); link != nil {
				collectFields(tables, link[1], pattern+".", rows)
			}
		}
	}
}
