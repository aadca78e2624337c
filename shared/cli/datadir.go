package cli

import (
	"os"
	"path/filepath"
	"strings"
)

// DataDirSuffix ends the name of each default data directory.
const DataDirSuffix = "-data"

// DefaultDataDir is where apiproxy run keeps the data of a configuration file. It does not depend on the file's name,
// so that a rename keeps the totals. A folder NAME-data beside NAME.yaml is used if it exists.
func DefaultDataDir(configFile string) string {
	own := strings.TrimSuffix(configFile, filepath.Ext(configFile)) + DataDirSuffix
	if _, err := os.Lstat(own); err == nil {
		return own
	}
	folder, _ := filepath.Split(configFile)
	return folder + "apiproxy" + DataDirSuffix
}
