package commands

import (
	"context"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/config"
)

// changeLimit takes the arguments of client.ChangeLimit.
func (a *app) changeLimit(ctx context.Context, p publishing, name, setting string, fields object) error {
	return a.withConfig(ctx, func(c *client.Client, doc *config.Document, _ uint64) error {
		isOfProvider := setting != "" || (name != client.Global && name != client.PerIP)
		if err := checkProvider(doc, name); isOfProvider && err != nil {
			return err
		}
		return a.publish(ctx, c, p, func(ch client.Change) (client.Answer[client.Outcome], error) {
			ch.Revision = 0 // A change of something else is no conflict.
			return c.ChangeLimit(ctx, name, setting, fields, ch)
		})
	})
}
