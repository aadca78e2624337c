package node

import "apiproxy.internal/dataplane/internal/upstream/forward"

// clusterID is the id in the Via fields of this node until its controller says
// another: the configured one, or one that is made once and kept in the data folder.
func (n *Node) clusterID() string {
	if n.options.ClusterID != "" {
		return n.options.ClusterID
	}
	return n.dir.ClusterID()
}

// joinCluster takes up the id that the controller tells, if it does.
func (n *Node) joinCluster(id string) {
	entry := forward.Via(id)
	if id == "" || n.options.ClusterID != "" || *n.via.Load() == entry {
		return
	}
	n.via.Store(&entry)
	n.dir.SaveClusterID(id)
}
