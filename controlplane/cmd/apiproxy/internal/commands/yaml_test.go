package commands

import (
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

func withoutStyle(n *yaml.Node) {
	n.Style = 0
	for _, inner := range n.Content {
		withoutStyle(inner)
	}
}

func TestYAMLIsWhatTheLibraryMakesOfTheWholeText(t *testing.T) {
	const row = `{"key":"2026-01-01","n":1e-7,"texts":["1","true","null","","a: b","two\nlines","é"],"none":null,"on":true,"empty":{},"list":[]}`
	rows := func(count int) string { return "[" + strings.Repeat(row+",", count-1) + row + "]" }
	for _, text := range []string{
		`{}`, `[]`, `"a"`, `{"rows":[]}`, `{"a":"ends\n\n","b":[{"c":"ends\n\n"}],"d":1}`, row, rows(2), `{"rows":` + rows(rowsAtOnce) + `}`, `{"by":"day","rows":` + rows(2*rowsAtOnce+1) + `}`,
	} {
		var root yaml.Node
		if err := yaml.Unmarshal([]byte(text), &root); err != nil {
			t.Fatal(err)
		}
		withoutStyle(&root)
		want, _ := encodeYAML(&root)
		if got, err := toYAML([]byte(text)); err != nil || string(got) != string(want) {
			t.Errorf("%.50s: %v\n%.500s\nwant\n%.500s", text, err, got, want)
		}
	}
}
