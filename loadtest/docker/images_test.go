//go:build docker

package docker

import (
	"os/exec"
	"strings"
)

// describeImage prints the settings of the image $0, its files, and the folders that are not root's.
const describeImage = `
docker image inspect -f '{{with .Config}}{{json .User}} {{json .Entrypoint}} {{json .Env}} {{json .Volumes}} {{json .ExposedPorts}} {{json .StopSignal}} {{json .Healthcheck}}{{end}}' "$0"
container=$(docker create "$0")
trap 'docker rm -v "$container" >/dev/null' EXIT
docker export "$container" | tar -tv --numeric-owner | awk '/^-/ || $2 != "0/0" { print $6, $2 }' | sort`

// sameImagesAsRelease compares the two definitions: deploy/Dockerfile and deploy/release/images.go.
func (s *stack) sameImagesAsRelease() {
	describe := func(image string) string {
		return must(s.t, exec.CommandContext(s.t.Context(), "bash", "-e", "-o", "pipefail", "-c", describeImage, image))
	}
	dist, images := release(s.t, "*_images_*.tar")
	s.run("docker", "load", "-i", dist+images)
	for _, name := range []string{"api-proxy/dataplane:", "api-proxy/controlplane:"} {
		built, released := describe(name+"test"), describe(name+releaseVersion(s.t))
		if built != released || !strings.Contains(built, "usr/local/bin/ops") {
			s.t.Errorf("%s from source:\n%s\nof the release:\n%s", name, built, released)
		}
	}
}
