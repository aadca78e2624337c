//go:build docker

package docker

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

// fewFiles is the soft limit that Docker 29 gives to containers.
const fewFiles = `services:
  nginx-lb: &limited
    ulimits: {nofile: {soft: 1024, hard: 8192}}
  api-proxy: *limited
`

// The manual's commands work with nothing but the files of "make dist".
func TestComposeFromRelease(t *testing.T) {
	dist, archive := release(t, "*_compose.tar.gz")
	_, images := release(t, "*_images_*.tar")
	version := strings.Split(archive, "_")[1]
	home := t.TempDir()
	must(t, exec.CommandContext(t.Context(), "tar", "-xzf", dist+archive, "-C", home))

	s := stackIn(t, filepath.Join(home, "api-proxy"))
	// The images of an earlier run would hide that these cannot be made.
	s.try("docker", "rmi", "api-proxy/init:"+version, "api-proxy/nginx-lb:"+version)
	s.run("docker", "load", "-i", dist+images)
	s.write("docker-compose.override.yml", fewFiles)
	s.run("sed", "-i.bak", "s#^COMPOSE_FILE=.*#&:deploy/compose.demo.yml:docker-compose.override.yml#", ".env")
	s.compose("up", "-d")
	s.answering(1)
	s.eventually("the status shows version "+version, func() bool {
		_, body := get("http://" + s.control + "/status")
		return strings.Contains(body, `"`+version+" ")
	})
	s.eventually("a request is served", func() bool {
		code, _ := get("http://" + s.proxy + "/zerion/v1/test")
		return code == http.StatusOK
	})

	wantLicencesInContainer(t, strings.TrimSpace(s.compose("ps", "-q", "nginx-lb")))

	s.closed()
	s.holdStreams(1200)
	s.statusWithoutController()

	s.compose("build", "api-proxy") // as in a rollout without BUILD=no
	token := s.letOthersIn()
	s.answering(1)
	s.leaveDemo(version, token)
}

// holdStreams opens streams through the balancer, which must keep them all and still serve.
func (s *stack) holdStreams(count int) {
	var readers sync.WaitGroup
	defer readers.Wait()
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Minute)
	defer cancel()

	for i := range count {
		stream, err := openStream(ctx, fmt.Sprintf("http://%s/coingecko/stream/1000?sse=1&interval=2s&id=%d", s.proxy, i))
		if err != nil {
			s.t.Fatalf("stream %d: %v", i, err)
		}
		readers.Go(func() {
			defer stream.Close()
			_, readErr := io.Copy(io.Discard, stream)
			if ctx.Err() == nil {
				s.t.Errorf("stream %d ended early: %v", i, readErr)
			}
		})
	}
	for _, path := range []string{"/health", "/zerion/v1/test"} {
		code, body := get("http://" + s.proxy + path)
		if code != http.StatusOK {
			s.t.Errorf("%s beside %d streams: %d %s", path, count, code, body)
		}
	}
}

// openStream returns the rest of a stream once its first event has arrived.
func openStream(ctx context.Context, url string) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	line, _ := bufio.NewReader(resp.Body).ReadString('\n')
	if line != "id: 0\n" {
		_ = resp.Body.Close()
		return nil, fmt.Errorf("status %d, first line %q", resp.StatusCode, line)
	}
	return resp.Body, nil
}
