package commands

import (
	"os/user"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/cli"
)

// local is where a controller of this machine listens by default.
const local = "http://127.0.0.1:8090"

// connect makes the client that the settings ask for. --server without --context is a
// cluster of its own: the token of a context never goes to another server.
func (a *app) connect() (*client.Client, error) {
	var at Context
	if a.settings.server == "" || a.settings.context != "" {
		store, err := openStore()
		if err != nil {
			return nil, err
		}
		if at, err = store.find(a.settings.context); err != nil {
			return nil, err
		}
	}
	if a.settings.server != "" {
		at.Server = a.settings.server
	}
	if a.settings.tlsCA != "" {
		at.CAFile = a.settings.tlsCA
	}
	token, err := cli.Secret("token", a.settings.tokenFile, a.Lookup)
	if err == nil && token == "" {
		token = at.Token
		if at.TokenFile != "" {
			token, err = cli.Secret("token", at.TokenFile, a.Lookup)
		}
	}
	if err != nil {
		return nil, err
	}
	authorities, err := cli.ClientTLS("tls", at.CAFile, "", "")
	if err != nil {
		return nil, err
	}
	return client.New(client.Options{URL: at.Server, Token: token, Author: a.author(), TLS: authorities})
}

// author is whom the history names.
func (a *app) author() string {
	if a.settings.author != "" {
		return a.settings.author
	}
	if u, err := user.Current(); err == nil {
		return u.Username
	}
	return ""
}
