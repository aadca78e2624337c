package metrics

import (
	"bytes"
	"io"
	"maps"
	"slices"
	"strings"
)

// byFamily groups lines of samples.
func byFamily(samples []byte) map[string][]byte {
	lines := make(map[string][]byte)
	for line := range bytes.Lines(samples) {
		if line[0] != '#' && line[0] != '\n' {
			name := familyOf(line)
			lines[name] = append(lines[name], line...)
		}
	}
	return lines
}

// describe is what is told of a family.
func describe(name string) family {
	if f, ok := familyByName[name]; ok {
		return f
	}
	return family{name, "untyped", "No description."}
}

// writeFamilies sorts the families and gives each its HELP and TYPE. The library can write
// these lines too, but only for the whole process and with an empty HELP.
func writeFamilies(w io.Writer, lines map[string][]byte) {
	var out bytes.Buffer
	for _, name := range slices.Sorted(maps.Keys(lines)) {
		f := describe(name)
		out.WriteString("# HELP " + name + " " + f.help + "\n# TYPE " + name + " " + f.kind + "\n")
		out.Write(lines[name])
	}
	_, _ = w.Write(out.Bytes()) // who scrapes and hangs up needs no answer
}

// familyOf is the family of a line: the name of its sample, less the suffix of
// a part of a histogram or summary.
func familyOf(line []byte) string {
	name := string(line[:max(bytes.IndexAny(line, "{ "), 0)])
	if _, ok := familyByName[name]; ok {
		return name
	}
	for _, suffix := range []string{"_bucket", "_sum", "_count"} {
		base, found := strings.CutSuffix(name, suffix)
		if f := familyByName[base]; found && (f.kind == "histogram" || f.kind == "summary") {
			return base
		}
	}
	return name
}
