//go:build docker

package docker

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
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

// A clone works with Compose 1.29, and can move to the current Compose. The test runs alone, because
// its build would starve the balancer of TestScenario.
func TestOldComposeFromSource(t *testing.T) {
	s := sourceStack(t, "apiproxy-test-source")
	s.run("chmod", "644", ".env") // as after a plain cp
	s.write("docker-compose.override.yml", fewFiles)
	s.edit(".env", "^COMPOSE_FILE=.*", "$0:docker-compose.override.yml")
	s.compose("build", "-q")
	s.compose("up", "-d")
	s.answering(1)
	s.awaitPage(s.proxy+"/zerion/v1/test", "")
	wantLicencesInContainer(t, strings.TrimSpace(s.compose("ps", "-q", "nginx-lb")))
	s.sameImagesAsRelease()

	s.closed()
	s.portInUse() // Compose 1 prints ports in another syntax.
	s.holdStreams(1200)
	s.statusWithoutController()

	token := s.letOthersIn()
	s.keepsContainers("docker compose up -d")
	s.follow("make backup && deploy/restore.sh backups/*.tar.gz")
	s.awaitPage(s.proxy+"/coingecko/test?restored", "", "X-Proxy-Token", token)

	s.follow(s.blocks(composePage, "Compose 1.29")[0])
	s.program = "docker compose"
	s.keepsContainers("docker compose up -d")
	s.answering(1)
	s.leaveDemo(token)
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
