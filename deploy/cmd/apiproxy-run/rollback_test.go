package main

import (
	"os"
	"strings"
	"testing"

	"apiproxy.internal/shared/testkit"
)

func TestRevisionOfANewerReleaseStopsTheStart(t *testing.T) {
	const file, newer = "apiproxy-data/controller/config.json", `{"v":99,"revision":9,"config":{"later":true}}`
	newFolder(t)
	testkit.Must(t, os.MkdirAll("apiproxy-data/controller", 0o700))
	write(t, file, newer)
	var printed, said strings.Builder
	code := run(anyPorts, &printed, &said)
	if code == 0 || printed.Len() > 0 || !strings.Contains(said.String(), "config.json is from a newer release") {
		t.Errorf("exit code %d: %s%s", code, &printed, &said)
	}
	if text, err := os.ReadFile(file); err != nil || string(text) != newer {
		t.Errorf("the file has changed: %s, %v", text, err)
	}
}
