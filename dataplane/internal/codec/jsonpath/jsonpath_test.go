package jsonpath

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

var wanted = []string{"a", "usage.in", "usage.out", "response.usage.in", "usage"}

// scan lists what is found in the pieces, as path=text.
func scan(events bool, pieces ...[]byte) (all []string) {
	var (
		paths Paths
		s     Scanner
		e     Events
	)
	names := map[int]string{}
	for _, path := range wanted {
		names[paths.Add(path)] = path
	}
	feed := func(data []byte) {
		for v, rest, found := s.Next(&paths, data); found; v, rest, found = s.Next(&paths, rest) {
			all = append(all, fmt.Sprintf("%s=%s %v", names[v.Path], v.Text, v.Quoted))
		}
	}
	for _, piece := range pieces {
		if !events {
			feed(piece)
		}
		for events && len(piece) > 0 {
			data, rest, ended := e.Next(piece)
			feed(data)
			if ended {
				s.Reset()
			}
			piece = rest
		}
	}
	return all
}

// decode is scan by encoding/json; false if a text is too long to compare.
func decode(d *json.Decoder, path string, inObject bool, all *[]string) (comparable bool) {
	t, _ := d.Token()
	comparable = true
	switch t {
	case json.Delim('['):
		if inObject {
			path = "?"
		}
		for d.More() {
			comparable = decode(d, path, inObject, all) && comparable
		}
		d.Token()
	case json.Delim('{'):
		for d.More() {
			name, _ := d.Token()
			comparable = decode(d, path+"."+strings.ReplaceAll(name.(string), ".", "?"), true, all) && comparable
		}
		d.Token()
	case nil:
	default:
		if _, quoted := t.(string); path != "" && slices.Contains(wanted, path[1:]) {
			*all = append(*all, fmt.Sprintf("%s=%v %v", path[1:], t, quoted))
			return len(fmt.Sprint(t)) <= MaxText/6
		}
	}
	return comparable
}

func FuzzScanner(f *testing.F) {
	for _, seed := range []string{
		`{"usage":{"in":12,"out":0}}`,
		`{"x":{"usage":{"in":1}},"usage":null,"a":"\"usage\":{\"in\":2}\\","response":{"usage":{"in":3.5e1 }}}`,
		`[{"a":true},[{"us\u0061ge":{"in":"7","out":[1,{"out":2}],"in":8}}]]`,
		"{\n \"a\" : {\"a\":1},\r\n \"usage\" : -1, \"\\\\\":\"}\\\\\\\"\", \"a\":\"\\ud83d\\ude00\\n\"}",
		`"a"`, `{"usage":{"in":1`, `}]{"a"::,"\`, `{"a":]}`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		text = text[:min(len(text), 600)]
		want := scan(false, text)
		if json.Valid(text) && utf8.Valid(text) {
			d := json.NewDecoder(bytes.NewReader(text))
			d.UseNumber()
			var decoded []string
			if decode(d, "", false, &decoded) && !slices.Equal(want, decoded) {
				t.Fatalf("found %q, encoding/json %q", want, decoded)
			}
			if twice := scan(false, text, []byte("\n"), text); !slices.Equal(twice, slices.Concat(want, want)) {
				t.Fatalf("two lines have %q, one %q", twice, want)
			}
			lines := strings.NewReplacer("\n", "\r\ndata:", "\r", "\rdata: ").Replace(string(text))
			stream := []byte("\ufeffdata: {\"cut\n\n: {\"a\":1}\nevent: {\"a\":1}\rdat\ndata:" + lines + "\r\n\r\ndata: [DONE]\n\n")
			atEverySplit(t, true, stream, want)
		}
		atEverySplit(t, false, text, want)
		atEverySplit(t, true, text, scan(true, text))
	})
}

func atEverySplit(t *testing.T, events bool, text []byte, want []string) {
	t.Helper()
	for i := range text {
		if got := scan(events, text[:i], text[i:]); !slices.Equal(got, want) {
			t.Fatalf("%q split at %d: %q, want %q", text, i, got, want)
		}
	}
	if got := scan(events, slices.Collect(slices.Chunk(text, 1))...); !slices.Equal(got, want) {
		t.Fatalf("%q byte by byte: %q, want %q", text, got, want)
	}
}

func TestPathsThroughLists(t *testing.T) {
	var paths Paths
	paths.AddThroughLists("usage.steps.in")
	paths.Add("a.in")
	const text = `{"a":[{"in":9}],"usage":{"steps":[{"in":1,"x":{"in":9}},"in",9,[{"in":9}],{"in":2}],"in":9},"a":{"in":3}}`
	for size := 1; size <= len(text); size++ {
		var s Scanner
		got := ""
		for piece := range slices.Chunk([]byte(text), size) {
			for v, rest, found := s.Next(&paths, piece); found; v, rest, found = s.Next(&paths, rest) {
				got += string(v.Text)
			}
		}
		if got != "123" || s.Documents() != 1 {
			t.Fatalf("in pieces of %d: found %s in %d documents", size, got, s.Documents())
		}
	}
}

func TestEventsOfAnySize(t *testing.T) {
	var (
		paths Paths
		s     Scanner
	)
	id := paths.Add("usage.in")
	pieces := [][]byte{[]byte(`{"text":"`), bytes.Repeat([]byte(`long \" `), 1<<17), []byte(`","deep":`), bytes.Repeat([]byte("["), 1<<16), bytes.Repeat([]byte("]"), 1<<16), []byte(`,"usage":{"in":5}}`)}
	found := 0
	allocations := testing.AllocsPerRun(1, func() {
		for _, piece := range pieces {
			for v, rest, ok := s.Next(&paths, piece); ok; v, rest, ok = s.Next(&paths, rest) {
				if v.Path == id && string(v.Text) == "5" {
					found++
				}
			}
		}
	})
	if found != 2 || allocations != 0 {
		t.Errorf("found %d times in two runs, with %v allocations", found, allocations)
	}
}
