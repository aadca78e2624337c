package commands

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	documents "apiproxy.internal/controlplane/internal/document"
	"apiproxy.internal/shared/config"
)

// guideFile has what the guides' commands refer to.
const guideFile = `
plans:
  weather: {windows: {day: {limit: 100, per: day}}}
  spare: {windows: {hour: {limit: 100, per: hour}}}
providers:
  alchemy: {preset: alchemy-free}
  coingecko: {preset: coingecko-demo, per_user: {rate: 10/h, burst: 2}}
  paid: {preset: coingecko-basic}
  zerion: {preset: zerion-demo}
  builder: {preset: zerion-builder}
  rpc: {upstream: "https://rpc.example.com", protocol: jsonrpc}
  weather: {upstream: "https://api.example.org", auth: {type: bearer, value_env: WEATHER_API_KEY}}
callers:
  indexer: {addresses: [10.0.0.0/8]}
`

var (
	setCommand = regexp.MustCompile("apiproxy (config|providers) set ([^`&\n]+)")
	quotedWord = regexp.MustCompile(`'[^']*'|"[^"]*"|\S+`)
)

func TestGuideCommandsMeanTheSameInAFile(t *testing.T) {
	if testing.Short() {
		t.Skip("too long for -short")
	}
	pages, err := filepath.Glob("../../../../../docs/guides/*.md")
	if err != nil {
		t.Fatal(err)
	}
	count := 0
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		joined := strings.NewReplacer("\\\n", " ", "$PWD", "/keys", "set NAME", "set rpc").Replace(string(text))
		for _, command := range setCommand.FindAllStringSubmatch(joined, -1) {
			count++
			t.Run(command[0], func(t *testing.T) { compareWithFile(t, settingsOf(command[1], command[2])) })
		}
	}
	if count < 15 {
		t.Errorf("found only %d commands", count)
	}
}

// settingsOf returns the arguments of a command as PATH=VALUE.
func settingsOf(group, arguments string) []string {
	var args []string
	for _, word := range quotedWord.FindAllString(arguments, -1) {
		if word != "--wait" {
			args = append(args, strings.Trim(word, `'"`))
		}
	}
	if group == "providers" {
		for i := 1; i < len(args); i++ {
			args[i] = "providers." + args[0] + "." + args[i]
		}
		return args[1:]
	}
	if !strings.Contains(args[0], "=") {
		return []string{args[0] + "=" + args[1]}
	}
	return args
}

func compareWithFile(t *testing.T, settings []string) {
	t.Helper()
	before, _, err := config.Parse([]byte(guideFile))
	if err != nil {
		t.Fatal(err)
	}
	want, warnings, err := documents.Merge(before, encode(moveKeys(before, patchOf(t, settings))))
	if err != nil {
		t.Fatal(err)
	}
	got, messages := editedGuideFile(t, settings)
	// Where the messages ask for a line, the file must mean the same with it.
	for advice, line := range map[string]string{
		"`extends: coingecko-demo`":  "plans.coingecko-demo.extends=coingecko-demo",
		"`extends: coingecko-basic`": "plans.coingecko-basic.extends=coingecko-basic",
		"`extends: zerion-builder`":  "plans.zerion-builder.extends=zerion-builder",
		"`default: {}`":              "providers.alchemy.accounts.default={}",
	} {
		if strings.Contains(messages, advice) {
			got, messages = editedGuideFile(t, append(slices.Clone(settings), line))
		}
	}
	if got == nil {
		t.Fatal(messages)
	}
	for _, d := range documents.Diff(want, got) {
		path, _, _ := strings.Cut(d.Path, "[")
		// A command leaves the plan of the former preset in the document, where nothing uses it.
		isUnusedPlan := d.New == nil && want.Plans[strings.TrimPrefix(path, "plans.")] != nil
		if !isUnusedPlan && !strings.Contains(messages+fmt.Sprint(warnings), path+":") {
			t.Errorf("%s differs, and no message names it", d.Path)
		}
	}
}

// editedGuideFile writes settings into guideFile. The document is nil if the file is refused.
func editedGuideFile(t *testing.T, settings []string) (doc *config.Document, messages string) {
	t.Helper()
	file, err := config.ToJSON([]byte(guideFile))
	if err != nil {
		t.Fatal(err)
	}
	// A file removes a built-in value with null, which a merge patch would drop.
	null, placeholder := []byte(":null"), []byte(`:"(null)"`)
	file, err = documents.MergePatch(file, bytes.ReplaceAll(encode(patchOf(t, settings)), null, placeholder))
	if err != nil {
		t.Fatal(err)
	}
	doc, warnings, err := config.Parse(bytes.ReplaceAll(file, placeholder, null))
	return doc, fmt.Sprint(warnings, err)
}

func patchOf(t *testing.T, settings []string) object {
	t.Helper()
	fields, err := parseFields(settings)
	if err != nil {
		t.Fatal(err)
	}
	return fields
}
