package node

import (
	"context"
	"os"

	"apiproxy.internal/dataplane/internal/lease"
	"apiproxy.internal/dataplane/internal/upstream/credential"
	"apiproxy.internal/shared/link"
	"apiproxy.internal/shared/plain"
	"apiproxy.internal/shared/secretfile"
)

// natsSecret is the node's current password for NATS.
type natsSecret struct {
	key  *link.Key
	mask *credential.Mask // It also hides the starting and the previous secret, which may still be valid.
}

func newNATSSecret(secret string, earlier ...string) *natsSecret {
	return &natsSecret{key: link.NewKey(secret), mask: credential.NewMask(nil, append(earlier, secret)...)}
}

func (n *Node) natsKey() *link.Key { return n.natsSecret.Load().key }

// watchNATSSecret applies a replaced secret file until ctx ends.
func (n *Node) watchNATSSecret(ctx context.Context) {
	path := n.options.NATSSecretFile
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return // There is no file, or it is a pipe, which was consumed when NATSSecret was read.
	}
	var file secretfile.Watcher
	apply := func([]string) {
		text, _ := file.Read(path, secretfile.MaxSecret) // Without a value, the secret stays.
		secret, previous := plain.Trim(string(text)), n.natsKey().Secret()
		if secret == "" || secret == previous {
			return
		}
		n.natsSecret.Store(newNATSSecret(secret, n.options.NATSSecret, previous))
		lease.Rekey(n.cluster.member.Addresses.HeavyHitters, addrKey(secret))
		n.log.Info("the NATS secret has changed; reconnecting as soon as the server accepts it")
	}
	apply(nil)
	file.Run(ctx, apply)
}
