//go:build compat

package compat

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"apiproxy.internal/loadtest/internal/rig"
)

const (
	withToken = withPresets + `
callers: {app: {tokens: [{value_env: BARRED}]}}
proxy: {unknown_callers: refuse}`
	rotation = `{"callers":{"app":{"tokens":[{"value_env":"JOB"}]}}}`

	// newFeature is a change that needs the schema level of nextRelease.
	newFeature    = `{"providers":{"wallets":{"finish_abandoned_gets":true}}}`
	noNewFeature  = `{"providers":{"wallets":{"finish_abandoned_gets":null}}}`
	newSchemaLine = "providers.*.finish_abandoned_gets\n"
)

func TestRollbackKeepsAdoptionAndRotation(t *testing.T) {
	t.Parallel()
	old := previousRelease(t)
	c := startCluster(t, old, 1, 1, withToken)
	c.stopAndReplace(current)
	c.apiproxy("config adopt")
	c.api("PATCH", "/config", `{"providers":{"added":{"preset":"coingecko-demo","upstream":"http://127.0.0.1:1","auth":{"value_env":"LEAKED"}}}}`)
	c.api("PATCH", "/config?wait=30s", rotation)
	want := c.revisions()
	c.stopAndReplace(old)
	c.expectRotated(want)
}

// The last release, and this source too, stop at a revision that they cannot read. They start once a
// later revision is without the new setting.
func TestRollbackStopsAtANewSetting(t *testing.T) {
	t.Parallel()
	old, next := previousRelease(t), nextRelease(t)
	c := startCluster(t, old, 1, 1, withToken)
	controller := c.controllers[0]
	c.replace(next, controller)
	c.Eventually("the controller knows the node's level", func() bool {
		nodes := c.status().Nodes
		return len(nodes) == 1 && nodes[0].OlderSchema
	})
	for _, path := range []string{"/config?dry_run=true", "/config"} {
		r := c.call("PATCH", path, newFeature)
		if r.Status/100 != 4 || !strings.Contains(r.Body, "providers.wallets.finish_abandoned_gets") || !strings.Contains(r.Body, "node-") {
			t.Fatalf("PATCH %s is not refused with node and field: %d %s", path, r.Status, r.Body)
		}
	}
	c.replace(next, c.nodes...)
	c.Eventually("the setting is accepted", func() bool { return c.call("PATCH", "/config", newFeature).Status == http.StatusOK })
	c.api("PATCH", "/config?wait=30s", rotation)
	want := c.revisions()

	c.restart(controller, next, func() {
		file := filepath.Join(controller.Dir, "config.json")
		copied, err := os.ReadFile(file)
		rig.Must(t, err)
		c.expectRefusedStart(controller, old, current)
		if now, _ := os.ReadFile(file); !bytes.Equal(now, copied) {
			t.Errorf("config.json has changed:\n%s\n%s", copied, now)
		}
		rig.Must(t, os.Remove(file)) // Only the bucket is left, as for a controller with an empty disk.
		c.expectRefusedStart(controller, old, current)
	})
	c.replace(next, c.nodes...) // It reads its applied.json.
	c.expectRotated(want)

	c.api("PATCH", "/config?wait=30s", noNewFeature)
	doc := c.configuration()
	c.stopAndReplace(old)
	if got := c.configuration(); got.Revision != doc.Revision || !got.Equal(doc) {
		t.Errorf("got  %s\nwant %s", got.JSON(), doc.JSON())
	}
	c.expectRotated(c.revisions())
}

// nextRelease is this source with one more schema level, to which an existing setting has moved. The
// linker replaces schema.txt, so nothing is compiled again.
func nextRelease(t *testing.T) *build {
	text, err := os.ReadFile(filepath.Join(current.source, "shared/config/schema.txt"))
	rig.Must(t, err)
	history := regexp.MustCompile(`(?m)^#.*`).ReplaceAllString(string(text), "#") // Comments may have quotes.
	next := &build{name: "next", source: current.source, bin: filepath.Join(current.bin, "..", "next"), schema: current.schema + 1}
	history = fmt.Sprintf("%s\nlevel %d\n%s", strings.Replace(history, newSchemaLine, "", 1), next.schema, newSchemaLine)
	_, err = current.runTool(".", "go", "build", "-ldflags=-s -X 'apiproxy.internal/shared/config.schemaHistory="+history+"'",
		"-o", next.bin+"/", rig.ControllerPackage, rig.NodePackage)
	rig.Must(t, err)
	return next
}

func (c *cluster) expectRefusedStart(s *server, builds ...*build) {
	c.t.Helper()
	for _, b := range builds {
		s.Program = b.program(s.program)
		rig.Must(c.t, s.Launch())
		if code, err := s.Wait(); err != nil || code == 0 || !strings.Contains(s.Output(), "of a newer version") {
			c.t.Fatalf("%s does not stop at the newer version: exit code %d, %v\n%s", b.name, code, err, s.Output())
		}
	}
}

// revisions describes the history, and the document in force.
func (c *cluster) revisions() string {
	type revision struct {
		Revision       int
		Author, Reason string
	}
	history := decode[struct{ Revisions []revision }](c.t, c.api("GET", "/config/revisions", "")).Revisions
	if len(history) < 2 {
		c.t.Fatalf("the history is %v", history)
	}
	return fmt.Sprintf("%v\n%s", history, c.configuration().JSON())
}

// expectRotated checks that the revisions are unchanged, and that only the new token is valid.
func (c *cluster) expectRotated(revisions string) {
	c.t.Helper()
	if got := c.revisions(); got != revisions {
		c.t.Errorf("got  %s\nwant %s", got, revisions)
	}
	url := c.nodes[0].URL() + "/wallets/v1/chains/?proxy_token="
	c.awaitStatus(url+jobToken, http.StatusOK)
	if r := c.Get(url + barredToken); r.Status != http.StatusUnauthorized {
		c.t.Errorf("the revoked token gets %d %s", r.Status, r.Body)
	}
}
