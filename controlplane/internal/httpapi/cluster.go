package httpapi

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/status"
)

type nodesOutput struct {
	Body struct {
		Nodes []Node `json:"nodes" nullable:"false"`
	} `nameHint:"Nodes"`
}

func (s *Server) getNodes(context.Context, *struct{}) (*nodesOutput, error) {
	nodes := s.options.Backend.Nodes()
	out := &nodesOutput{}
	out.Body.Nodes = make([]Node, 0, len(nodes))
	for _, n := range nodes {
		if n.Shares == nil {
			n.Shares = map[string]status.Share{}
		}
		out.Body.Nodes = append(out.Body.Nodes, n)
	}
	return out, nil
}

type nodeInput struct {
	ChangeHeaders
	ID string `path:"id" doc:"The id of a node." example:"node-1"`
}

type nodeOutput struct {
	Body struct {
		ID    string `json:"id"`
		State string `json:"state" enum:"gone,live,draining" doc:"A node that is back with an empty disk keeps its state, and loses only its earlier shares."`
	} `nameHint:"DeadNode"`
}

func (s *Server) deleteNode(ctx context.Context, in *nodeInput) (*nodeOutput, error) {
	c := callOf(ctx)
	acting, cancel := act(ctx)
	defer cancel()
	before := s.nodeState(in.ID)
	state, err := s.options.Backend.ConfirmDeath(acting, in.ID, c.change.author, c.change.reason)
	if err != nil {
		return nil, s.fail(ctx, err)
	}
	c.result = "done"
	c.changed(before, state, "nodes", in.ID, "state")
	out := &nodeOutput{}
	out.Body.ID, out.Body.State = in.ID, state
	return out, nil
}

type forgottenOutput struct {
	Body struct {
		Nodes []string `json:"nodes" nullable:"false" doc:"The ids of the restored nodes that were confirmed dead."`
	} `nameHint:"ForgottenNodes"`
}

func (s *Server) forgetRestored(ctx context.Context, _ *struct{ ChangeHeaders }) (*forgottenOutput, error) {
	acting, cancel := act(ctx)
	defer cancel()
	ids, err := s.options.Backend.ForgetRestored(acting)
	if err != nil {
		return nil, s.fail(ctx, err)
	}
	callOf(ctx).result = "done"
	callOf(ctx).changed(nil, ids, "nodes", "forgotten")
	out := &forgottenOutput{}
	out.Body.Nodes = ids
	return out, nil
}

// breaker is a breaker as the API shows it. It differs from the status document
// in that a hold without end has no time.
type breaker struct {
	State    string     `json:"state" enum:"closed,open,half_open"`
	Failures int        `json:"failures" doc:"Consecutive failed requests."`
	OpenedAt *time.Time `json:"opened_at"`
	RetryAt  *time.Time `json:"retry_at" doc:"When the circuit breaker starts to allow probe requests."`
	Forced   *hold      `json:"forced" doc:"The manual override, if an operator has set one."`

	FailingRoutes []string `json:"failing_routes,omitempty" doc:"Routes or JSON-RPC methods that keep failing on a node; at most 8. Their own breakers can be open while state is closed. Only the list of breakers has this field."`
}

type hold struct {
	State  string     `json:"state"`
	Reason string     `json:"reason"`
	Author string     `json:"author"`
	Until  *time.Time `json:"until" doc:"When the override expires; null if an operator must end it."`
}

func breakerOf(b status.Breaker) breaker {
	out := breaker{State: b.State, Failures: b.Failures, OpenedAt: b.OpenedAt, RetryAt: b.RetryAt}
	if b.Forced != nil {
		out.Forced = &hold{State: b.Forced.State, Reason: b.Forced.Reason, Author: b.Forced.Author}
		if until := b.Forced.Until; !until.IsZero() {
			out.Forced.Until = &until
		}
	}
	return out
}

type breakersOutput struct {
	Body struct {
		Breakers map[string]breaker `json:"breakers"`
	} `nameHint:"Breakers"`
}

func (s *Server) getBreakers(context.Context, *struct{}) (*breakersOutput, error) {
	all, routes := s.options.Backend.Breakers(), s.options.Backend.FailingRoutes()
	out := &breakersOutput{}
	out.Body.Breakers = make(map[string]breaker, len(all))
	for name, b := range all {
		entry := breakerOf(b)
		entry.FailingRoutes = routes[name]
		out.Body.Breakers[name] = entry
	}
	return out, nil
}

// order is the body of an order to a breaker.
type order struct {
	Reason string          `json:"reason" required:"false" maxLength:"256" doc:"The reason, which is shown with the breaker."`
	TTL    config.Duration `json:"ttl" required:"false" range:"1ms..720h" doc:"How long a trip keeps the breaker open; if omitted, until auto or reset is called. Other operations ignore it."`
}

type orderInput struct {
	ChangeHeaders
	Provider string `path:"provider" doc:"The name of a provider." example:"zerion"`
}

type orderOutput struct {
	Body breaker
}

func (s *Server) trip(ctx context.Context, in *orderInput) (*orderOutput, error) {
	return s.order(ctx, in.Provider, func(ctx context.Context, ttl time.Duration, author, reason string) (status.Breaker, error) {
		return s.options.Backend.Trip(ctx, in.Provider, ttl, author, reason)
	})
}

func (s *Server) reset(ctx context.Context, in *orderInput) (*orderOutput, error) {
	return s.order(ctx, in.Provider, func(ctx context.Context, _ time.Duration, author, reason string) (status.Breaker, error) {
		return s.options.Backend.Reset(ctx, in.Provider, author, reason)
	})
}

func (s *Server) auto(ctx context.Context, in *orderInput) (*orderOutput, error) {
	return s.order(ctx, in.Provider, func(ctx context.Context, _ time.Duration, author, reason string) (status.Breaker, error) {
		return s.options.Backend.Auto(ctx, in.Provider, author, reason)
	})
}

// order reads the body, which may be empty, and gives the order.
func (s *Server) order(ctx context.Context, name string, give func(ctx context.Context, ttl time.Duration, author, reason string) (status.Breaker, error)) (*orderOutput, error) {
	c := callOf(ctx)
	o := order{Reason: c.change.reason}
	if err := s.readOrder(ctx, &o); err != nil {
		return nil, s.fail(ctx, err)
	}
	acting, cancel := act(ctx)
	defer cancel()
	before := s.options.Backend.Breakers()[name]
	b, err := give(acting, time.Duration(o.TTL), c.change.author, o.Reason)
	if err != nil {
		return nil, s.fail(ctx, err)
	}
	c.result = "done"
	c.changed(breakerState(before), breakerState(b), "breakers", name)
	return &orderOutput{Body: breakerOf(b)}, nil
}

func (s *Server) readOrder(ctx context.Context, o *order) error {
	c := callOf(ctx)
	if len(c.body) == 0 {
		return nil
	}
	text, problem := c.text()
	if problem != nil {
		return problem
	}
	if err := config.Decode(text, "", o); err != nil {
		return err
	}
	if !isLine(o.Reason, maxReason) {
		return invalid(config.Problem{Path: "reason", Message: "is not one line of text", Remedy: "use at most 256 printable characters"})
	}
	if o.Reason != c.change.reason { // That of the header is masked already.
		o.Reason = s.hideTokens(c, o.Reason)
		c.change.reason = o.Reason
	}
	return nil
}

// healthy is the answer of /health and /ready.
type healthy struct {
	Status  string `json:"status" doc:"ok, or the reason why the controller is not ready."`
	Version string `json:"version"`
}

type healthOutput struct {
	Status int
	Body   healthy
}

func (s *Server) getHealth(context.Context, *struct{}) (*healthOutput, error) {
	status := "ok"
	if err := cmp.Or(s.options.Disk(), s.options.Backend.Ready()); err != nil {
		status = err.Error()
	}
	return &healthOutput{http.StatusOK, healthy{status, s.options.Version}}, nil
}

func (s *Server) getReady(ctx context.Context, _ *struct{}) (*healthOutput, error) {
	if s.stopping.Err() != nil {
		return nil, s.fail(ctx, refuse(http.StatusServiceUnavailable, "The control plane is stopping."))
	}
	if err := s.options.Backend.Ready(); err != nil {
		return nil, s.fail(ctx, refuse(http.StatusServiceUnavailable, "The control plane is not ready: %v", err))
	}
	return &healthOutput{http.StatusOK, healthy{"ready", s.options.Version}}, nil
}
