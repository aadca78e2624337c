package httpapi

import (
	"context"
	"errors"
	"time"

	"apiproxy.internal/controlplane/internal/document"
	"apiproxy.internal/controlplane/internal/events"
	"apiproxy.internal/controlplane/internal/usage"
	"apiproxy.internal/shared/config"
	"apiproxy.internal/shared/explain"
	"apiproxy.internal/shared/status"
)

// Backend is what the API is a window on. All methods may be called at once and
// return early when their context ends. An error is one of those below, wrapped or
// not, or something unforeseen, which is answered with 500; the text of an error
// that wraps one of them is shown to the operator, so it says what to do.
type Backend interface {
	Configuration
	Cluster
	Orders
}

// Configuration is what is published, and how far it has come.
type Configuration interface {
	// Current is the configuration in force, or ErrUnavailable until there is one.
	Current(ctx context.Context) (document.Published, error)
	// Cached is the last configuration that this controller has seen, or nil. It does not read the store.
	Cached() *config.Document
	// Revisions are the last 64, newest first; their Config may be nil.
	Revisions(ctx context.Context) ([]document.Published, error)
	// Revision is one of them with its Config, or ErrUnknown.
	Revision(ctx context.Context, n uint64) (document.Published, error)
	// Update publishes what next makes of the configuration in force, by
	// compare-and-set against the very revision that next was given: if another
	// writer comes in between, next is asked again with the newer one. An error of
	// next ends the update and is returned as it is, with nothing published. It
	// publishes whatever next returns, also if nothing changes by it, under the
	// next revision, which it writes into a copy of the document, and returns that.
	Update(ctx context.Context, author, reason string, next func(current document.Published) (*config.Document, error)) (revision uint64, err error)
	// Applied waits until every node that is live now
	// runs the revision, or until ctx ends, and says how far they are. A node that runs a
	// newer revision, or that has gone since, does not hold it up.
	Applied(ctx context.Context, revision uint64) Applied
	// Admit checks a change against the releases of the live nodes. It returns
	// warnings, or config.Problems if a node could not read it.
	Admit(ctx context.Context, current, next *config.Document) ([]config.Problem, error)
	// Advise says what is odd about a document in the cluster as it is now.
	Advise(doc *config.Document) []config.Problem
}

// Cluster is the cluster as it is now.
type Cluster interface {
	Status() status.Document
	Nodes() []Node
	Breakers() map[string]status.Breaker // by provider
	// FailingRoutes are those that the nodes report, by the keys of Breakers.
	FailingRoutes() map[string][]string
	// DisabledCallers are the commands in force, by CALLER and CALLER/TOKEN.
	DisabledCallers() map[string]Suspension
	// Ready is nil if the controller can do its work; else the error says what is
	// missing.
	Ready() error
	// Subscribe delivers what happens from now on, and before it whatever is still kept
	// of the events after an id; 0 is no id. The channel is closed when the reader is
	// too slow. cancel ends the subscription; it may be called more than once.
	Subscribe(after uint64) (listen <-chan events.Event, cancel func())
	// Explain asks the nodes for the requests with an id, the newest first; silent are those
	// that did not answer in time.
	Explain(ctx context.Context, requestID string) (found []explain.Request, silent []string)
	// Preview asks a node how a request would be answered now. ErrUnknown without such a node.
	Preview(ctx context.Context, q explain.Question) (explain.Request, error)
	// Usage sums up what was used of accounts from one date (UTC) to another, both
	// included, by one of the words of package usage.
	Usage(ctx context.Context, q usage.Query) ([]usage.Row, error)
}

// Orders are what an operator may ask for beside a new configuration.
type Orders interface {
	// ConfirmDeath takes an operator's word that a node is dead, so that its share
	// can be given away. ErrUnknown, or ErrConflict if it is heard of right now.
	// A node that is back with an empty disk loses only its earlier shares, and keeps its state.
	ConfirmDeath(ctx context.Context, node, author, reason string) (state string, err error)
	// ForgetRestored takes an operator's word that the store is from a backup, whose nodes
	// are all dead. It returns their ids.
	ForgetRestored(ctx context.Context) ([]string, error)
	// Trip holds a breaker open, for ttl or, if that is 0, until Auto or Reset.
	// Reset closes it, with its count at 0 and no hold. Auto drops the hold; without
	// one nothing changes. Each returns the breaker as it is then, or ErrUnknown.
	Trip(ctx context.Context, provider string, ttl time.Duration, author, reason string) (status.Breaker, error)
	Reset(ctx context.Context, provider, author, reason string) (status.Breaker, error)
	Auto(ctx context.Context, provider, author, reason string) (status.Breaker, error)
	// Purge stores a purge of the nodes' caches and tells them of it. Purged waits
	// until every node that is heard has done it, or until ctx ends, and says how far
	// they are. A node that was cut off does it as soon as it hears of it.
	Purge(ctx context.Context, p Purge, author, reason string) (id string, err error)
	Purged(ctx context.Context, id string) Purged
	// TestWebhooks posts a message to each webhook of doc, until ctx ends.
	TestWebhooks(ctx context.Context, doc *config.Document) []Delivery
	// SetUsed says how much of a window is used since it began, and stores that. A window
	// that the provider has called used up is open again. ErrUnknown without such a window,
	// ErrConflict if it does not begin anew. heard is as that of Suspend.
	SetUsed(ctx context.Context, w WindowName, used config.Units, author, reason string) (heard func(context.Context) []string, err error)
	// Suspend takes a Holder out of use, or with out = false brings it back, and
	// returns when that is stored. ErrUnknown without such a one. heard waits until every
	// live node knows it, or until ctx ends, and returns those that do not.
	Suspend(ctx context.Context, h Holder, out bool, s Suspension) (heard func(ctx context.Context) (pending []string), err error)
}

// The errors of a Backend that have an answer of their own.
var (
	ErrUnknown     = errors.New("not found")                                // 404
	ErrConflict    = errors.New("this cannot be done now")                  // 409
	ErrUnavailable = errors.New("the configuration store is unavailable")   // 503; nothing was changed
	ErrDeposed     = errors.New("another controller has become the leader") // 503; nothing was changed
	ErrNoNode      = errors.New("no node has reported to this controller")  // 503; nothing was changed
	ErrUncertain   = errors.New("the configuration store did not reply")    // 504; the change may have been made
	ErrTooLarge    = errors.New("the message is too large for NATS")        // 413; nothing was changed
	ErrFull        = errors.New("the disk of the control plane is full")    // 507; nothing was changed
)

// Applied says how far a revision has come.
type Applied struct {
	Nodes   int       // live when it was published
	Applied int       // of those
	Pending []Pending // the others
}

// Pending is a node that does not run a revision, or has not purged.
type Pending struct {
	ID     string `json:"id"`
	Reason string `json:"reason" doc:"Why the node is pending: it has not reported yet, or has rejected a revision."`
}

// Purge says which stored answers the nodes are to forget: those for which all
// that is given holds.
type Purge struct {
	Provider string `json:"provider" required:"false" doc:"The name of a provider." example:"zerion"`
	Prefix   string `json:"prefix" required:"false" maxLength:"2048" doc:"The prefix of the path and query to purge, exactly as clients send it, including the provider's prefix. / matches everything." example:"/zerion/v1/wallets/"`
	Exact    string `json:"exact" required:"false" maxLength:"2048" doc:"The exact path and query to purge, with all its variants. The parameter for the provider's key may be omitted. Cannot be combined with prefix." example:"/zerion/v1/chains?page=2"`
}

// Purged says how far a purge is, by node.
type Purged struct {
	Done    []PurgedNode
	Pending []Pending
}

// PurgedNode is a node that has purged.
type PurgedNode struct {
	ID      string `json:"id"`
	Entries int    `json:"entries" doc:"Cached responses that the node removed, either in this purge or by clearing its cache after a disconnection."`
}

// Node is a node of the cluster and what it may spend.
type Node struct {
	status.Node
	Shares map[string]status.Share `json:"shares" doc:"The node's share of each rate limit, keyed by limit name: global, per_ip or a provider."`
}
