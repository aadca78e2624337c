package datadir

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"

	"apiproxy.internal/shared/wire"
)

var notInNodeID = regexp.MustCompile(`[^A-Za-z0-9_-]+`)

// NodeID returns the node's id: the configured one, or the host name with a
// suffix that is made once and kept, so that a restart is recognised and
// two nodes on one host differ.
func (d *Dir) NodeID(configured string) (string, error) {
	if configured != "" {
		return configured, nil
	}
	id, err := d.readID(nodeIDFile)
	switch {
	case err == nil:
		return id, nil
	case errors.Is(err, fs.ErrNotExist):
		return d.newIdentity()
	case errors.Is(err, errNoID):
		d.reportDamage(nodeIDFile, err)
		id, _ = d.newIdentity() // an id that is not kept is better than a node that does not start
		return id, nil
	}
	return "", fmt.Errorf("cannot read the node id: %w; check --data-dir and its permissions, or set --node-id", err)
}

func (d *Dir) newIdentity() (string, error) {
	host, err := os.Hostname()
	if err != nil || host == "" {
		host = "node"
	}
	host = notInNodeID.ReplaceAllString(host, "-")
	id := host[:min(len(host), 55)] + "-" + randomHex(4)
	if err := d.saveBytes(nodeIDFile, []byte(id+"\n")); err != nil {
		return id, fmt.Errorf("cannot save the node id: %w; check --data-dir and its permissions, or set --node-id", err)
	}
	return id, nil
}

// ClusterID is the one that was saved last, or one that is made once and kept.
func (d *Dir) ClusterID() string {
	id, err := d.readID(clusterIDFile)
	if err == nil {
		return id
	}
	if isDamage(err) {
		d.reportDamage(clusterIDFile, err)
	}
	id = randomHex(8)
	d.SaveClusterID(id)
	return id
}

// SaveClusterID keeps an id for the next start. A node that cannot finds its loops all
// the same: its id has to be its own, not the one of yesterday.
func (d *Dir) SaveClusterID(id string) { _ = d.saveBytes(clusterIDFile, []byte(id+"\n")) }

var errNoID = errors.New("does not contain a valid id")

func (d *Dir) readID(f *file) (string, error) {
	text, err := os.ReadFile(d.pathOf(f))
	if err != nil {
		return "", err
	}
	id := strings.TrimSpace(string(text))
	if !wire.ValidNode(id) {
		return "", fmt.Errorf("%s %w", d.pathOf(f), errNoID)
	}
	return id, nil
}

// randomHex is n random bytes in hex.
func randomHex(n int) string {
	b := make([]byte, n)
	_, _ = rand.Read(b) // never fails (crypto/rand)
	return hex.EncodeToString(b)
}
