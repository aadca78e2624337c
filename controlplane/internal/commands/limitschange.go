package commands

import (
	"context"
	"errors"
	"net/http"

	"apiproxy.internal/controlplane/client"
	"apiproxy.internal/shared/config"
)

// changeLimit takes the arguments of client.ChangeLimit.
func (a *app) changeLimit(ctx context.Context, p publishing, name, setting string, fields object) error {
	return a.withConfig(ctx, func(c *client.Client, doc *config.Document, revision uint64) error {
		isOfProvider := setting != "" || (name != client.Global && name != client.PerIP)
		if err := checkProvider(doc, name); isOfProvider && err != nil {
			return err
		}
		err := a.publish(ctx, c, p, func(ch client.Change) (client.Answer[client.Outcome], error) {
			ch.Revision = 0 // A change of something else is no conflict.
			return c.ChangeLimit(ctx, name, setting, fields, ch)
		})
		refusal, isRefused := errors.AsType[*client.Error](err)
		lacksRoute := isRefused && (refusal.Status == http.StatusNotFound || refusal.Status == http.StatusMethodNotAllowed)
		// A controller of 0.9.0 takes these changes only as configuration, from an admin.
		switch {
		case !lacksRoute:
			return err
		case setting != "":
			return a.patch(ctx, c, p, revision, object{"providers": object{name: object{setting: fields}}})
		case isOfProvider:
			return a.patch(ctx, c, p, revision, object{"rate_limit": object{"per_provider": object{name: nil}}})
		case name == client.Global: // In a merge patch, null would bring back the default limit.
			doc.RateLimit.Global = nil
		default:
			doc.RateLimit.PerIP = nil
		}
		return a.publish(ctx, c, p, func(ch client.Change) (client.Answer[client.Outcome], error) {
			ch.Revision = revision
			return c.Replace(ctx, doc.JSON(), ch)
		})
	})
}
