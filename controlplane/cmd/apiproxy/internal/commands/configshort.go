package commands

import (
	"context"
	"encoding/json"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/config"
)

// withPresets adds the records of its presets to the document of a revision.
func withPresets(ctx context.Context, c *client.Client, doc *config.Document, revision uint64) (*config.Document, error) {
	response, err := c.Revision(ctx, revision)
	if err != nil {
		return nil, err
	}
	var recorded struct{ Presets []config.PresetRecord }
	err = json.Unmarshal(response.Text, &recorded)
	return doc.WithPresets(recorded.Presets), err
}

// shorten turns the text of a revision into that of config get --short.
func (a *app) shorten(ctx context.Context, c *client.Client, text []byte, revision uint64) ([]byte, error) {
	doc, err := parseRevision(text)
	if err != nil {
		return nil, err
	}
	doc, err = withPresets(ctx, c, doc, revision)
	if err != nil {
		return nil, err
	}
	for _, name := range doc.OutdatedProviders() {
		a.warn("%s is printed in full, because its preset has a newer version; see apiproxy config adopt", name)
	}
	return doc.Short(), nil
}
