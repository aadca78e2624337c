package httpapi

import (
	"context"

	"apiproxy.internal/shared/config"
)

func (*fake) TestWebhooks(_ context.Context, doc *config.Document) []Delivery {
	return make([]Delivery, len(doc.Notify))
}
