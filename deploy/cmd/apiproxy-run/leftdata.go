package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"apiproxy.internal/deploy/oneprocess"
)

// dataDirSuffix follows the name of the configuration file in that of its default data directory.
const dataDirSuffix = "-data"

// checkLeftData refuses to begin at 0 in a default data directory beside a NAME-data that has lost its NAME.yaml. That
// file was probably renamed, and the totals are still in its folder.
func checkLeftData(dataDir string) error {
	if oneprocess.HasData(dataDir) {
		return nil
	}
	folder := filepath.Dir(dataDir)
	entries, _ := os.ReadDir(folder) // The start reports a folder that it cannot use.
	for _, e := range entries {
		name, isData := strings.CutSuffix(e.Name(), dataDirSuffix)
		left := filepath.Join(folder, e.Name())
		isItsFile := func(f os.DirEntry) bool {
			return !f.IsDir() && slices.Contains([]string{name + ".yaml", name + ".yml", name + ".json"}, f.Name())
		}
		if isData && oneprocess.HasData(left) && !slices.ContainsFunc(entries, isItsFile) {
			return fmt.Errorf("%[1]s has totals, but no configuration file has its name any more; to keep them, pass --data-dir %[1]s; to begin at 0, pass --data-dir %[2]s", left, dataDir)
		}
	}
	return nil
}
