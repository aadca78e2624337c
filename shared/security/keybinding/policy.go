// Package keybinding decides where a machine's secrets may go, whoever has written the
// configuration in force. A secret may go to an origin (scheme, host and port) only if:
//
//   - it is a preset's variable, and the origin is that provider's, or
//   - the machine's own configuration file sends it there, or
//   - the variable NAME_HOSTS or the file FILE.hosts lists the origin.
//
// The admin API can change none of these. The programs' own secrets go nowhere.
package keybinding

import (
	"errors"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/files/secretfile"
)

// Policy has the permissions of one process. It is safe for concurrent use. A nil Policy permits
// everything.
type Policy struct {
	lookup       func(string) (string, bool)
	files        *secretfile.Watcher
	programFiles []string

	mu      sync.Mutex
	inFile  map[transfer]bool // The own file has these now.
	inForce map[transfer]bool // The own file had these, and the last checked document still does.
	hasFile bool              // Trust was called. If inFile is nil, the file has never been valid.
}

// New returns a policy that trusts no file yet. It reads lists of hosts through lookup and files,
// which may be nil. programFiles are the paths of the process's own secrets; empty ones are ignored.
func New(lookup func(string) (string, bool), files *secretfile.Watcher, programFiles ...string) *Policy {
	return &Policy{lookup: lookup, files: files, programFiles: programFiles}
}

// Trust permits the transfers of the machine's own configuration file, in place of those of its
// previous version. A nil document, as of a file that is being edited, changes no permission.
func (p *Policy) Trust(own *config.Document) {
	if p == nil {
		return
	}
	p.mu.Lock()
	p.hasFile = true
	p.mu.Unlock()
	if own == nil {
		return
	}
	uses := p.nodeUses(own)
	for _, hook := range own.Notify {
		uses = append(uses, p.webhookUses(hook, own.Proxy.EgressProxy, true)...)
	}
	inFile := map[transfer]bool{}
	for _, u := range uses {
		inFile[u.transfer] = true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.inFile = inFile
}

// Check returns the secrets that a node must not use under doc, which is about to be in force. A
// transfer that was removed from the own file stays permitted until a document no longer has it,
// because an edit that is not published yet must not stop requests.
func (p *Policy) Check(doc *config.Document) Refusals {
	if p == nil {
		return nil
	}
	uses := p.nodeUses(doc)
	p.mu.Lock()
	defer p.mu.Unlock()
	inForce := map[transfer]bool{}
	for _, u := range uses {
		inForce[u.transfer] = p.isTrusted(u.transfer)
	}
	p.inForce = inForce
	return p.refuse(uses)
}

// CheckWebhook returns an error if a controller must not post to target, the URL of hook. proxy is
// the setting through which the request goes, or nil.
func (p *Policy) CheckWebhook(hook config.Webhook, target *url.URL, proxy *config.EgressProxy) error {
	if p == nil {
		return nil
	}
	uses := p.webhookUses(hook, proxy, target.Scheme == "http")
	p.mu.Lock()
	defer p.mu.Unlock()
	if refusals := p.refuse(uses); len(refusals) > 0 {
		return errors.New(refusals[0].Reason)
	}
	return nil
}

func (p *Policy) isTrusted(t transfer) bool { return p.inFile[t] || p.inForce[t] }

func (p *Policy) permits(t transfer) bool {
	switch {
	case p.isProgramSecret(t.secret):
		return false
	case t.to == nowhere, p.isTrusted(t):
		return true
	}
	return p.listedHosts(t.secret).contain(t.to) || presetHosts(t.secret.Env).contain(t.to)
}

// isProgramSecret compares files and not paths, because a file has many paths.
func (p *Policy) isProgramSecret(secret config.SecretRef) bool {
	if secret.File == "" {
		return strings.HasPrefix(secret.Env, "APIPROXY_") || secret.Env == "REDIS_PASSWORD"
	}
	named, err := os.Stat(secret.File)
	return err == nil && slices.ContainsFunc(p.programFiles, func(path string) bool {
		own, err := os.Stat(path)
		return err == nil && os.SameFile(named, own)
	})
}

const (
	variableSuffix = "_HOSTS"
	fileSuffix     = ".hosts"
)

// listedHosts returns the list beside a secret. One that cannot be read permits nothing.
func (p *Policy) listedHosts(secret config.SecretRef) origins {
	if secret.File == "" {
		text, _ := p.lookup(secret.Env + variableSuffix)
		return parseOrigins(text)
	}
	text, _ := p.files.Read(secret.File+fileSuffix, secretfile.MaxSecret)
	return parseOrigins(string(text))
}
