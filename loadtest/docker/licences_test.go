//go:build docker

package docker

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/internal/rig"
)

const installedDoc = "/usr/share/doc/api-proxy"

// wantLicences compares the licences in a folder with those of the source.
func wantLicences(t *testing.T, what, dir string) {
	t.Helper()
	for _, name := range []string{"LICENSE", "THIRD_PARTY_NOTICES"} {
		want, err := os.ReadFile(filepath.Join("../..", name))
		rig.Must(t, err)
		got, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil || string(got) != string(want) {
			t.Errorf("%s lacks the source's %s: %v", what, name, err)
		}
	}
}

func wantLicencesInContainer(t *testing.T, container string) {
	t.Helper()
	dir := t.TempDir()
	must(t, exec.CommandContext(t.Context(), "docker", "cp", container+":"+installedDoc+"/.", dir))
	wantLicences(t, "the container "+container, dir)
}

func TestReleaseHasLicences(t *testing.T) {
	dist, deb := release(t, "*.deb")
	wantLicences(t, "dist", dist)

	unpacked := t.TempDir()
	must(t, exec.CommandContext(t.Context(), "dpkg-deb", "--extract", dist+deb, unpacked))
	wantLicences(t, deb, unpacked+installedDoc)

	for _, pattern := range []string{"*_linux_*.tar.gz", "*_compose.tar.gz"} {
		_, archive := release(t, pattern)
		dir := t.TempDir()
		must(t, exec.CommandContext(t.Context(), "tar", "-xzf", dist+archive, "--strip-components=1", "-C", dir))
		wantLicences(t, archive, dir)
	}

	_, images := release(t, "*_images_*.tar")
	version := strings.Split(images, "_")[1]
	must(t, exec.CommandContext(t.Context(), "docker", "load", "-i", dist+images))
	for _, name := range []string{"dataplane", "controlplane", "fakeprovider", "allinone"} {
		container := "apiproxy-test-licences-" + name
		remove := func() { _ = exec.Command("docker", "rm", "-f", "-v", container).Run() }
		remove()
		t.Cleanup(remove)
		must(t, exec.CommandContext(t.Context(), "docker", "create", "--name", container, "api-proxy/"+name+":"+version))
		wantLicencesInContainer(t, container)
	}
}
