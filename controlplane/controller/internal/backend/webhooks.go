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
func (b *Backend) TestWebhooks(ctx context.Context, doc *config.Document) []httpapi.Delivery {
	all := make([]httpapi.Delivery, len(doc.Notify))
	message := wire.Notification{ID: rand.Text(), Event: "test", Time: time.Now().UTC().Truncate(time.Second), Text: "API Proxy can post to this webhook."}
	var posts sync.WaitGroup
	sender := webhook.Sender{Lookup: os.LookupEnv, Host: b.Host, Binding: b.Binding}
	for i, hook := range doc.Notify {
		posts.Go(func() {
			result := sender.Post(ctx, hook, doc.Proxy.EgressProxy, message)
			all[i] = httpapi.Delivery{Webhook: webhook.Path(i), Delivered: result.Err == nil, Note: result.Note}
			if result.Err != nil {
				all[i].Error = result.Err.Error()
			}
		})
	}
	posts.Wait()
	return all
}
