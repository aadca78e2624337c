package node

import "context"

// followSecretFiles applies the configuration in force again when a file that it names was
// replaced. It does not read the configuration file, which somebody may be editing.
func (n *Node) followSecretFiles(ctx context.Context) {
	n.state.Files().Run(ctx, func(paths []string) {
		n.reloading.Lock()
		defer n.reloading.Unlock()
		if err := n.loadAgain(); err != nil {
			n.log.Error("the replaced secret files cannot be applied", "files", paths, "error", err.Error())
			return
		}
		n.log.Info("secret files replaced", "files", paths)
		n.urge()
	})
}

// ReloadKeysWithNextRevision makes the next revision revoke keys whose files are empty or missing,
// as Reload does. It is for a reload that publishes an edit, which the keys must not precede.
func (n *Node) ReloadKeysWithNextRevision() { n.keysAwaitRevision.Store(true) }
