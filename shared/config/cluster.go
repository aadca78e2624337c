package config

import "time"

// Cluster is how the controller treats its nodes.
type Cluster struct {
	// LostAfter is how long a node must be silent, and its address not respond, until its shares are
	// given to other nodes. With it, shares also outlast hold while no controller is available.
	// Without it, no limit is ever exceeded, but the shares of a silent node are withheld.
	LostAfter Duration `json:"lost_after,omitempty" range:"2s..24h"`
}

// LostAfter is cluster.lost_after, or 0 if that is not set.
func (d *Document) LostAfter() time.Duration {
	if d.Cluster == nil {
		return 0
	}
	return time.Duration(d.Cluster.LostAfter)
}
