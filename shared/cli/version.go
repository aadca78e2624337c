package cli

import (
	"cmp"
	_ "embed"
	"runtime"
	"runtime/debug"
	"strings"
)

var (
	//go:embed VERSION
	sourceVersion string

	// archiveCommit is a placeholder until "git archive" replaces it.
	//
	//go:embed COMMIT
	archiveCommit string

	// release overrides sourceVersion. A build sets it with -ldflags -X.
	release string
)

// Version is what --version prints: the version of the build, the commit if the
// build knows it, and the Go version.
func Version() string {
	return version(cmp.Or(release, sourceVersion), commit(), runtime.Version())
}

// commit prefers that of a source archive, which may be unpacked inside another repository.
func commit() string {
	if !strings.HasPrefix(archiveCommit, "$") {
		return archiveCommit
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	for _, setting := range info.Settings {
		if setting.Key == "vcs.revision" {
			return setting.Value
		}
	}
	return ""
}

func version(number, revision, goVersion string) string {
	const shortHash = 12
	words := []string{strings.TrimSpace(number)}
	if len(revision) >= shortHash {
		words = append(words, revision[:shortHash])
	}
	return strings.Join(append(words, goVersion), " ")
}
