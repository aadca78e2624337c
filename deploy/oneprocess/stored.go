package oneprocess

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/files/durable"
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
	}, func(name string) bool { return durable.Exists(filepath.Join(dir, name)) })
}
