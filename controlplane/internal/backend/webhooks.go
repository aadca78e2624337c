package backend

import (
	"context"
	"crypto/rand"
	"os"
	"sync"
	"time"

	"apiproxy.internal/controlplane/internal/httpapi"
	"apiproxy.internal/controlplane/internal/notify/webhook"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/wire"
)

// TestWebhooks posts one message to each webhook.
func (b *Backend) TestWebhooks(ctx context.Context, hooks []config.Webhook) []httpapi.Delivery {
	all := make([]httpapi.Delivery, len(hooks))
	message := wire.Notification{ID: rand.Text(), Event: "test", Time: time.Now().UTC().Truncate(time.Second), Text: "API Proxy can post to this webhook."}
	var posts sync.WaitGroup
	for i, hook := range hooks {
		posts.Go(func() {
			all[i] = httpapi.Delivery{Webhook: webhook.Path(i), Delivered: true}
			if err := webhook.Post(ctx, hook, os.LookupEnv, message); err != nil {
				all[i].Delivered, all[i].Error = false, err.Error()
			}
		})
	}
	posts.Wait()
	return all
}
