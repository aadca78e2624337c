package oneprocess

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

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

// WarnOfStoredFakes names the fake upstreams that are in force in dir although the user's own
// configuration does not ask for them. Earlier releases of allinone have stored such upstreams.
func WarnOfStoredFakes(w io.Writer, dir string, own *config.Document) {
	stored := Stored(dir)
	for _, name := range FakeProviders(stored) {
		upstream := stored.Providers[name].Upstream
		// Any other port than allinone's default is more likely the user's own server.
		if own.Providers[name].Upstream != upstream && strings.HasSuffix(upstream, ":9100/"+name) {
			fmt.Fprintf(w, "warning: requests for %s go to %s, the address of allinone's fake provider, as stored in %s. "+
				"Unless that server is your own, replace the stored configuration with yours: apiproxy config apply -f FILE\n", name, upstream, dir)
		}
	}
}
