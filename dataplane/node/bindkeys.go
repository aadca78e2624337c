package node

import (
	"os"
	"slices"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/files/secretfile"
	"apiproxy.internal/shared/security/keybinding"
)

// bindKeys turns Options.BindKeys on. A standalone node needs no policy, because it runs its own file.
func (n *Node) bindKeys() {
	o := &n.options
	if o.BindKeys && n.clustered() {
		programFiles := slices.Concat(o.ControllerSecretFiles, []string{o.NATSSecretFile, o.NATSKey, o.TLSKey})
		n.binding = keybinding.New(o.Lookup, n.state.Files(), programFiles...)
		n.state.Bind(n.binding)
	}
}

// trustOwnFile reads the machine's own configuration again, before a document is applied. One that
// cannot be read goes on permitting the same as before.
func (n *Node) trustOwnFile() {
	switch o := &n.options; {
	case n.binding == nil:
	case o.OwnFile != "":
		n.binding.Trust(n.readOwnFile())
	case o.Source != nil:
		doc, _, _, _ := o.Source()
		n.binding.Trust(doc)
	}
}

// readOwnFile returns nil after an error. Unlike FileSource, it accepts a file that refers to
// providers which were added through the API.
func (n *Node) readOwnFile() *config.Document {
	path := n.options.OwnFile
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil // A pipe has no second version.
	}
	// The watcher applies the configuration again after an edit. Its copy may be two seconds older
	// than the revision that was published from the same file, so the file is also read directly.
	_, _ = n.state.Files().Read(path, secretfile.MaxBundle)
	text, err := config.ReadFile(path)
	var doc *config.Document
	if err == nil {
		doc, _, err = config.ParseOwnFile(text, n.options.Lookup)
	}
	if err != nil {
		n.log.Warn("the configuration file cannot be used, so it permits no new destinations for keys", "file", path, "error", config.FirstProblem(err))
		return nil
	}
	return doc
}

func refusalProblems(refusals keybinding.Refusals) (all []config.Problem) {
	for _, r := range refusals {
		all = append(all, config.Problem{Path: r.Path, Message: r.Reason, Remedy: "permit only destinations that you trust"})
	}
	return all
}
