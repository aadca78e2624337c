//go:build docker

package docker

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/internal/rig"
)

// The shipped Compose file starts and serves, and make apply replaces its node without losing a request.
func TestShippedStack(t *testing.T) {
	s := sourceStack(t, "apiproxy-test-short")
	s.useBuiltPrograms()
	s.compose("build", "-q")
	s.compose("up", "-d")
	s.awaitPage(s.proxy+"/ready", "")
	s.awaitPage(s.control+"/api/v1/nodes", `"leased"`)

	old := s.nodes()
	s.write(".env", s.read(".env")+"SPARE_API_KEY=new\n")
	l := startLoadAt(t, s.proxy, paidRate)
	out := s.follow(s.blocks(composePage, "Change a variable")[0])
	l.endAllServed()

	nodes := s.nodes()
	if len(nodes) != 1 || slices.Equal(nodes, old) {
		t.Fatalf("want one new node in place of %v, got %v:\n%s", old, nodes, out)
	}
	if variables := s.run("docker", "inspect", "-f", "{{.Config.Env}}", nodes[0]); !strings.Contains(variables, "SPARE_API_KEY=new") {
		t.Errorf("the new node lacks the variable:\n%s", out)
	}
}

// useBuiltPrograms replaces the Dockerfile's stages that compile by programs from this machine's build
// cache, so that the test needs no image of Go. The images' own stages stay as they are.
func (s *stack) useBuiltPrograms() {
	s.run("mkdir", "-p", "built/out/bin", "built/out/data", "built/out/logs", "built/out/doc", "built/etc/ssl/certs")
	s.run("cp", "LICENSE", "THIRD_PARTY_NOTICES", "built/out/doc/")
	s.write("built/etc/ssl/certs/ca-certificates.crt", "")
	rig.Must(s.t, rig.Compile("../..", filepath.Join(s.dir, "built/out/bin"), rig.NodePackage, rig.ControllerPackage,
		"./controlplane/cmd/apiproxy", "./deploy/cmd/ops", "./loadtest/cmd/fakeprovider"))
	s.write(".dockerignore", "*\n!built\n")
	s.edit("deploy/Dockerfile", `^FROM golang:.*\n(?:.+\n)+`, "FROM scratch AS build\nCOPY built /\n")
	s.edit("deploy/Dockerfile", `^(FROM build AS build-demo\n)(?:.+\n)+`, "$1")
}
