package main

import (
	"archive/tar"
	"encoding/base64"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
)

const password = "token-of-the-workflow"

var withDocker = flag.Bool("docker", false, "also pull with a Docker engine")

var architectures = []string{"amd64", "arm64"}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func run(t *testing.T, program string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", program, args, err, out)
	}
	return strings.TrimSpace(string(out))
}

// archives are written as by make dist. Each program is a text file with its architecture.
func archives(t *testing.T) (paths []string) {
	t.Helper()
	for _, arch := range architectures {
		dir := t.TempDir()
		for file := range strings.FieldsSeq("dataplane controlplane apiproxy ops fakeprovider allinone LICENSE THIRD_PARTY_NOTICES") {
			must(t, os.WriteFile(filepath.Join(dir, file), []byte(arch), 0o600))
		}
		archive := filepath.Join(dir, "images.tar")
		run(t, "go", "run", "..", "-programs", dir, "-doc", dir, "-arch", arch, "-version", "1.2.3", "-out", archive)
		paths = append(paths, archive)
	}
	return paths
}

// startRegistry returns the host of a registry that requires a password. It logs in with the given one.
func startRegistry(t *testing.T, loginPassword string) string {
	t.Helper()
	store := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, given, _ := r.BasicAuth(); given != password {
			w.Header().Set("WWW-Authenticate", `Basic realm="registry"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		store.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	host, dir := server.Listener.Addr().String(), t.TempDir()
	login := fmt.Sprintf(`{"auths": {%q: {"auth": %q}}}`, host, base64.StdEncoding.EncodeToString([]byte("workflow:"+loginPassword)))
	must(t, os.WriteFile(filepath.Join(dir, "config.json"), []byte(login), 0o600))
	t.Setenv("DOCKER_CONFIG", dir)
	return host
}

// pullProgram returns the content of the program that the image starts on that architecture.
func pullProgram(t *testing.T, reference, arch string) string {
	t.Helper()
	tag, err := name.NewTag(reference)
	must(t, err)
	image, err := remote.Image(tag, remote.WithAuthFromKeychain(authn.DefaultKeychain), remote.WithPlatform(v1.Platform{OS: "linux", Architecture: arch}))
	must(t, err)
	config, err := image.ConfigFile()
	must(t, err)
	stream := mutate.Extract(image)
	defer stream.Close()
	for files := tar.NewReader(stream); ; {
		header, err := files.Next()
		must(t, err)
		if header.Name == "usr/local/bin/"+config.Config.Entrypoint[0] {
			content, err := io.ReadAll(files)
			must(t, err)
			return string(content)
		}
	}
}

func TestEachArchitecturePullsItsOwnImage(t *testing.T) {
	prefix := startRegistry(t, password) + "/owner/repository"
	var out strings.Builder
	must(t, push(prefix, archives(t), &out))
	for _, image := range []string{"dataplane", "controlplane", "fakeprovider", "allinone"} {
		reference := prefix + "/" + image + ":1.2.3"
		if !strings.Contains(out.String(), reference+"\n") {
			t.Errorf("the output lacks %s:\n%s", reference, &out)
		}
		for _, arch := range architectures {
			if got := pullProgram(t, reference, arch); got != arch {
				t.Errorf("%s on %s has the program for %s", reference, arch, got)
			}
		}
	}
}

func TestDockerPullsAPushedImage(t *testing.T) {
	if !*withDocker {
		t.Skip("needs a Docker engine; make docker-test runs it")
	}
	prefix := startRegistry(t, password) + "/owner/repository"
	must(t, push(prefix, archives(t), io.Discard))
	reference := prefix + "/dataplane:1.2.3"
	run(t, "docker", "pull", reference)
	defer run(t, "docker", "rmi", reference)
	got := run(t, "docker", "image", "inspect", "-f", "{{.Architecture}} {{.Config.User}} {{.Config.Entrypoint}} {{.Config.Healthcheck.Test}}", reference)
	if want := runtime.GOARCH + " 65532:65532 [dataplane] [CMD ops health /health]"; got != want {
		t.Errorf("pulled %s, want %s", got, want)
	}
}

func TestMistakesPushNothing(t *testing.T) {
	good := archives(t)
	for _, row := range []struct {
		name, password, path string
		archives             []string
		want                 string
	}{
		{"a wrong password", "expired", "/owner", good, "401 Unauthorized"},
		{"an owner in upper case", password, "/Owner", good, "lower case"},
		{"a missing architecture", password, "/owner", []string{good[0], "missing.tar"}, "missing.tar"},
	} {
		t.Run(row.name, func(t *testing.T) {
			var out strings.Builder
			err := push(startRegistry(t, row.password)+row.path, row.archives, &out)
			if err == nil || !strings.Contains(err.Error(), row.want) || strings.Contains(err.Error(), row.password) || out.Len() > 0 {
				t.Errorf("error %v, pushed %q; want %q", err, &out, row.want)
			}
		})
	}
}
