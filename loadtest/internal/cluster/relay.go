package cluster

import "apiproxy.internal/loadtest/internal/relay"

// Relay carries TCP connections to another address until it is told to break
// them: the link between one node and NATS. Safe for simultaneous use.
type Relay struct{ *relay.Relay }

// NewRelay listens on a free loopback port and connects to target.
func NewRelay(target string) (*Relay, error) {
	r, err := relay.New("127.0.0.1:0", target)
	if err != nil {
		return nil, err
	}
	return &Relay{r}, nil
}
