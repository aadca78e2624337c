package wire

// MaxRouteProbes is how many RouteProbes of one message are used.
const MaxRouteProbes = 64

// RouteProbe tells the other nodes about a probe of a failing route. Without Failed or Succeeded, the
// probe has just been sent. The message is not repeated: a node that misses it probes by itself.
type RouteProbe struct {
	Upstream  string `json:"p"`
	Route     uint64 `json:"route"`          // It is a hash that is equal on all nodes.
	Node      string `json:"node,omitempty"` // The leader sets it.
	Failed    bool   `json:"bad,omitempty"`
	Succeeded bool   `json:"ok,omitempty"`
}
