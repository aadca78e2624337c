//go:build compat

package compat

import (
	"bytes"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"apiproxy.internal/loadtest/internal/rig"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
)

const withPresets = `
rate_limit: {}
providers:
  wallets: {preset: zerion-developer, upstream: UPSTREAM, auth: {username_env: KEY}, max_wait: 9s}
  prices: {preset: coingecko-basic, upstream: UPSTREAM, auth: {value_env: LEAKED}, cache_ttl: 7s}
  chain: {preset: alchemy-free, upstream: UPSTREAM, auth: {value_env: PAUSED}, jsonrpc: {chain: none}, timeout: {connect: 2s}}`

// The data of a release reaches today's presets by the commands that the status gives: after a
// stopped upgrade, or during a rolling one and again after a rollback.
func TestAdoptPresets(t *testing.T) {
	eachRelease(t, func(t *testing.T, old *build) {
		if old.schema < schemaCaps {
			t.Skip("it lacks these presets, and does not store the last file")
		}
		c := startCluster(t, old, 1, 1, withPresets)
		released := c.configuration()
		if old.canMix() {
			c.replace(current, c.controllers...)
		} else {
			c.stopAndReplace(current)
		}
		c.reload(c.servers.Seed)
		if doc := c.status(); doc.Config.Revision != 1 || doc.Config.FileProblem != "" || doc.Config.Drift != nil || !c.configuration().Equal(released) {
			t.Fatalf("the unchanged file counts as edited: %+v", doc.Config)
		}
		c.editFile("8s")
		if !old.canMix() {
			c.adopt(true)
			c.expectTodaysPresets()
			return
		}
		c.adopt(old.schema >= config.SchemaLevel()) // The old node reads every preset.
		c.replace(current, c.nodes...)
		c.adopt(true)
		c.expectTodaysPresets()

		c.replace(old, c.nodes...)
		c.awaitRevision()
		c.replace(old, c.controllers...)
		c.editFile("6s")
		c.awaitRevision()

		c.replace(current, c.controllers...)
		c.replace(current, c.nodes...)
		for _, a := range c.status().Adoptable {
			if a.Possible != nil && a.Provider != "prices" {
				t.Errorf("the record of an unchanged provider is lost: %+v", a)
			}
		}
		c.adopt(true)
		c.expectTodaysPresets()
	})
}

func (c *cluster) status() status.Document {
	return decode[status.Document](c.t, c.apiproxy("status -o json"))
}

func (c *cluster) apiproxy(line string) string {
	c.t.Helper()
	args := []string{"-i", "HOME=" + c.servers.Dir, "APIPROXY_SERVER=" + c.controllers[0].URL(), "APIPROXY_TOKEN=" + token, current.program("apiproxy")}
	out, err := run(".", "env", append(args, strings.Fields(line)...)...)
	rig.Must(c.t, err)
	return out
}

func (c *cluster) configuration() *config.Document {
	doc, _, err := config.ParsePublished([]byte(c.api("GET", "/config", "")))
	rig.Must(c.t, err)
	return doc
}

func (c *cluster) reload(file []byte) {
	rig.Must(c.t, c.servers.SetSeed(file))
	rig.Must(c.t, c.controllers[0].Signal(syscall.SIGHUP))
}

// editFile changes one setting in the file that the other build has read last, and expects no
// other change.
func (c *cluster) editFile(ttl string) {
	c.t.Helper()
	before := c.configuration()
	old := before.Providers["prices"].CacheTTL
	c.reload(bytes.Replace(c.servers.Seed, []byte("cache_ttl: "+old.String()), []byte("cache_ttl: "+ttl), 1))
	c.Eventually("the edit is published", func() bool { return c.configuration().Providers["prices"].CacheTTL.String() == ttl })
	after := c.configuration()
	*after.Providers["prices"].CacheTTL = *old
	if !after.Equal(before) {
		c.t.Errorf("the edit changes more:\n%s\n%s", before.JSON(), after.JSON())
	}
}

// adopt runs the commands that the status gives.
func (c *cluster) adopt(isUpgraded bool) {
	c.t.Helper()
	c.awaitRevision()
	shown := c.apiproxy("status")
	c.t.Log(shown)
	for _, a := range c.status().Adoptable {
		if strings.Contains(shown, a.Command+"\n") != isUpgraded {
			c.t.Errorf("apiproxy status must show %q exactly if the node is upgraded (%v)", a.Command, isUpgraded)
		}
		c.t.Log(a.Command, "\n", c.apiproxy(strings.TrimPrefix(a.Command, "apiproxy ")))
	}
	c.awaitRevision()
}

// awaitRevision waits until the node runs the revision in force, and serves. It also waits for the
// node's mode, which arrives with its schema level up to a second after its first report.
func (c *cluster) awaitRevision() {
	c.t.Helper()
	c.Eventually("the node runs the revision in force", func() bool {
		doc := c.status()
		if len(doc.Nodes) != 1 {
			return false
		}
		node := doc.Nodes[0]
		return node.State == status.Live && node.Mode == status.Leased && node.Revision == doc.Config.Revision
	})
	c.awaitStatus(c.nodes[0].URL()+"/wallets/v1/chains/", http.StatusOK)
}

func (c *cluster) expectTodaysPresets() {
	c.t.Helper()
	want, _, err := config.Parse(c.servers.Seed)
	rig.Must(c.t, err)
	if got := c.configuration(); !got.Equal(want) {
		c.t.Errorf("got  %s\nwant %s", got.JSON(), want.JSON())
	}
	if left := c.status().Adoptable; left != nil {
		c.t.Errorf("still to adopt: %+v", left)
	}
}
