package controller

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"apiproxy.internal/shared/config"
)

// lists are the lists of a response, with the numbers of what they leave out.
type lists struct {
	Warnings, Problems []config.Problem

	MoreWarnings  int `json:"more_warnings"`
	OlderWarnings int `json:"older_warnings"`
	MoreProblems  int `json:"more_problems"`
}

func (b *fileBench) lists(request, body string) (l lists) {
	b.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	_, text := call(b.t, b.supervised, method, path, body)
	b.must(json.Unmarshal([]byte(text), &l))
	return l
}

// unlimited returns providers as JSON fields. Each causes a warning, because it has no rate limit.
func unlimited(prefix string, count int) string {
	var all []string
	for i := range count {
		all = append(all, fmt.Sprintf(`"%s%d":{"upstream":"http://127.0.0.1:1"}`, prefix, i))
	}
	return strings.Join(all, ",")
}

func TestChangeListsOnlyItsOwnWarnings(t *testing.T) {
	file := func(more string) string {
		return `{"providers":{` + unlimited("old", 2) + more + `}}`
	}
	b := newFileBench(t, file(""))
	expect := func(request, body string, listed, more, older int) {
		t.Helper()
		l := b.lists(request, body)
		if len(l.Warnings) != listed || l.MoreWarnings != more || l.OlderWarnings != older || strings.Contains(fmt.Sprint(l.Warnings), ".old") {
			t.Errorf("%s: %+v, want %d, %d more and %d older", request, l, listed, more, older)
		}
	}
	expect("PATCH /api/v1/config", `{"proxy":{"cache_ttl":"9s"}}`, 0, 0, 2)
	expect("PATCH /api/v1/config?dry_run=true", `{"providers":{`+unlimited("a", 1)+`}}`, 1, 0, 2)
	expect("PATCH /api/v1/config", `{"providers":{`+unlimited("a", 1)+`}}`, 1, 0, 2)
	b.write(file("," + unlimited("b", 1)))
	expect("POST /api/v1/config/reload?dry_run=true", "", 1, 0, 3)
	expect("POST /api/v1/config/reload", "", 1, 0, 3)
	expect("PATCH /api/v1/config?dry_run=true", `{"providers":{`+unlimited("c", 103)+`}}`, 100, 3, 4)
}

func TestRefusalListsAtMost100Problems(t *testing.T) {
	b := newFileBench(t, "{}")
	for count, more := range map[int]int{100: 0, 250: 150} {
		for request, begin := range map[string]string{"PATCH /api/v1/config": "{", "PUT /api/v1/limits/global": `{"rate":1,`} {
			if l := b.lists(request, begin+unlimited("unknown", count)+"}"); len(l.Problems) != 100 || l.MoreProblems != more {
				t.Errorf("%s with %d: %d problems and %d more", request, count, len(l.Problems), l.MoreProblems)
			}
		}
	}
}

// All readers share the parsed document, so no change may write to it.
func TestChangesLeaveTheParsedDocumentAlone(t *testing.T) {
	const file = "providers: {z: {preset: zerion-demo, upstream: 'http://127.0.0.1:1'}}\nproxy: {unknown_callers: allow}\nrate_limit: {per_provider: {z: {rate: %d}}}"
	b := newFileBench(t, fmt.Sprintf(file, 5))
	b.write(fmt.Sprintf(file, 6))
	for _, row := range [][2]string{
		{"POST /api/v1/config/reload", ""},
		{"PUT /api/v1/limits/per_provider/z", `{"rate":7}`},
		{"PUT /api/v1/limits/global", `{"rate":7}`},
		{"PATCH /api/v1/config", `{"providers":{"z":{"preset":"zerion-developer"}},"callers":{"job":{"priority":"low"}}}`},
		{"POST /api/v1/callers/other", ""},
		{"DELETE /api/v1/callers/job", ""},
		{"DELETE /api/v1/limits/per_provider/z", ""},
	} {
		before, err := b.store.Current(t.Context())
		b.must(err)
		text := string(before.Config.JSON())
		b.shows(row[0], row[1], fmt.Sprintf(`"revision":%d`, before.Revision+1))
		if got := string(before.Config.JSON()); got != text {
			t.Errorf("%s has changed\n%s\nto\n%s", row[0], text, got)
		}
	}
}
