package httpapi

import (
	"context"
	"net/http"
	"time"
)

// Delivery is the result of posting to one webhook.
type Delivery struct {
	Webhook   string `json:"webhook" doc:"The webhook's position in the configuration." example:"notify[0]"`
	Delivered bool   `json:"delivered"`
	Error     string `json:"error,omitempty"`
	Note      string `json:"note,omitempty" doc:"Why a message that the webhook accepted may still not appear."`
}

type deliveriesOutput struct {
	Body struct {
		Webhooks []Delivery `json:"webhooks" nullable:"false"`
	} `nameHint:"Deliveries"`
}

// testTime is how long a test waits for the webhooks: less than clients and forwarding controllers do.
const testTime = 4 * time.Second

func (s *Server) testWebhooks(ctx context.Context, _ *ChangeHeaders) (*deliveriesOutput, error) {
	current, err := s.options.Backend.Current(ctx)
	if err != nil {
		return nil, s.fail(ctx, err)
	}
	posting, cancel := context.WithTimeout(ctx, testTime)
	defer cancel()
	out := &deliveriesOutput{}
	out.Body.Webhooks = s.options.Backend.TestWebhooks(posting, current.Config)
	callOf(ctx).result = "done"
	return out, nil
}

func (s *Server) registerNotify(a *api) {
	handle(a, a.operation("test-webhooks", "POST /api/v1/notify/test", "notify", "Post a test message to each webhook", http.StatusServiceUnavailable), s.testWebhooks)
}
