package controller

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"strings"
	"unicode/utf8"

	"apiproxy.internal/controlplane/internal/httpapi"
	"apiproxy.internal/shared/files/plain"
	"apiproxy.internal/shared/files/secretfile"
)

// minSecret is the fewest characters of a secret that needs no warning.
const minSecret = 20

// apiTokens are the tokens that the API accepts. They are immutable.
type apiTokens struct {
	admin string
	named httpapi.Tokens
}

// readTokens reads the file of --tokens-file; nil if there is none. files may be nil.
func readTokens(path string, files *secretfile.Watcher) (httpapi.Tokens, error) {
	if path == "" {
		return nil, nil
	}
	text, err := files.Read(path, secretfile.MaxBundle)
	if err != nil {
		return nil, fmt.Errorf("--tokens-file: %w", err)
	}
	tokens, err := httpapi.ReadTokens(string(text))
	if err != nil {
		return nil, fmt.Errorf("--tokens-file %s: %w", path, err)
	}
	return tokens, nil
}

// tokensProblem says why the tokens file cannot be applied, or is empty. It reads the file itself,
// because the watcher hides one that is empty or missing.
func tokensProblem(path string) string {
	info, err := os.Stat(path)
	if err == nil && !info.Mode().IsRegular() && !info.IsDir() {
		return "" // A pipe is read only once.
	}
	_, err = readTokens(path, nil)
	if err == nil {
		return ""
	}
	first, _, _ := strings.Cut(err.Error(), "\n")
	return first
}

// readAdminToken returns current if the file has no token: without one, the API would accept
// changes from this machine. It leaves a pipe alone, because the command has emptied it.
func (p *process) readAdminToken(current string) string {
	path := p.options.AdminTokenFile
	if path == "" {
		return current
	}
	info, err := os.Stat(path)
	if err == nil && !info.Mode().IsRegular() && current != "" {
		return current
	}
	text, _ := p.tokenFiles.Read(path, secretfile.MaxSecret)
	return cmp.Or(plain.Trim(string(text)), current)
}

// loadFirstTokens reads the tokens at the start.
func (p *process) loadFirstTokens() error {
	admin := p.readAdminToken(p.options.AdminToken)
	if admin == "" && p.options.AdminTokenFile != "" {
		return errors.New("--admin-token-file: the file is empty or cannot be read; write the token into it")
	}
	named, err := readTokens(p.options.TokensFile, &p.tokenFiles)
	p.tokens.Store(&apiTokens{admin: admin, named: named})
	return err
}

// followTokens applies replaced files until the process ends.
func (p *process) followTokens() {
	if p.options.AdminTokenFile == "" && p.options.TokensFile == "" {
		return
	}
	p.polling.begin(func() {
		p.tokenFiles.Run(p.polling.running, func([]string) {
			if err := p.replaceTokens(); err != nil {
				p.log.Error("the changed tokens file cannot be used; the previous tokens stay in force", "error", err.Error())
			}
		})
	})
}

// reloadTokens reads the files now, and logs its error.
func (p *process) reloadTokens() error {
	p.tokenFiles.Reload()
	err := p.replaceTokens()
	if err != nil {
		p.log.Error(reloadFailed, "error", err.Error())
	}
	return err
}

// replaceTokens puts the content of the files in force. An error in the tokens file does not
// keep the previous admin token alive.
func (p *process) replaceTokens() error {
	p.replacingTokens.Lock()
	defer p.replacingTokens.Unlock()
	old := p.tokens.Load()
	named, err := readTokens(p.options.TokensFile, &p.tokenFiles)
	if err != nil {
		named = old.named
	}
	next := &apiTokens{admin: p.readAdminToken(old.admin), named: named}
	p.tokens.Store(next)
	if c := p.active.Load(); c != nil {
		c.api().SetTokens(next.admin, next.named)
	}
	if next.admin != old.admin {
		p.log.Info("admin token replaced")
		p.warnIfShort("admin token", next.admin)
	}
	if !maps.Equal(next.named, old.named) {
		p.log.Info("named tokens replaced", "tokens", len(next.named))
	}
	return err
}

// refreshTokens gives an API the tokens that were replaced after it was made.
func (p *process) refreshTokens(api *httpapi.Server) {
	p.replacingTokens.Lock()
	defer p.replacingTokens.Unlock()
	tokens := p.tokens.Load()
	api.SetTokens(tokens.admin, tokens.named)
}

func (p *process) warnIfShort(name, secret string) {
	if secret != "" && utf8.RuneCountInString(secret) < minSecret {
		p.log.Warn("a secret is short enough to be guessed", "name", name,
			"remedy", fmt.Sprintf("use at least %d random characters, as from openssl rand -hex 16", minSecret))
	}
}
