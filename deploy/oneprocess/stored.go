package oneprocess

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// Stored returns the configuration that was last in force in a data directory. It returns nil if
// there is none, or if its file is damaged, which the controller reports when it starts.
func Stored(dir string) *config.Document {
	text, err := os.ReadFile(filepath.Join(dir, controllerFolder, "config.json"))
	var entry wire.ConfigEntry
	if err != nil || json.Unmarshal(text, &entry) != nil || entry.Revision == 0 {
		return nil
	}
	doc, _, err := config.ParsePublished(entry.Config)
	if err != nil {
		return nil
	}
	return doc
}

// HasData reports whether the folders of the controller or the first node have a file that can hold
// totals. A start that has failed early leaves others, such as the logs.
func HasData(dir string) bool {
	return slices.ContainsFunc([]string{
		filepath.Join(controllerFolder, "config.json"), filepath.Join(controllerFolder, "nats"),
		filepath.Join(NodeID(0), "applied.json"), filepath.Join(NodeID(0), "periods.json"),
	}, func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return err == nil
	})
}

// fakeUpstream matches the upstreams that allinone gives to the providers that it fakes.
var fakeUpstream = regexp.MustCompile(`^http://[^/]+:\d+/(alchemy|coingecko|zerion)$`)

// FakeProviders returns the providers whose upstream is a fake provider of allinone. doc may be nil.
func FakeProviders(doc *config.Document) (names []string) {
	if doc == nil {
		return nil
	}
	for name, p := range doc.Providers {
		match := fakeUpstream.FindStringSubmatch(p.Upstream)
		if match != nil && match[1] == name {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
