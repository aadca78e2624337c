package cluster

import "context"

// AbortNode stops node i without draining it. Stop does not report the requests that this cuts off.
func (c *Cluster) AbortNode(i int) {
	c.aborted.Store(c.Nodes[i], true)
	_ = c.Nodes[i].Stop(canceled())
}

// AbortController is StopController without waiting for nodes or requests.
func (c *Cluster) AbortController() {
	c.aborted.Store(c.Controller, true)
	_ = c.StopController(canceled())
}

// stop ends a node or controller that was not aborted.
func (c *Cluster) stop(ctx context.Context, server interface{ Stop(context.Context) error }) error {
	if _, aborted := c.aborted.Load(server); aborted {
		return nil
	}
	return server.Stop(ctx)
}

func canceled() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}
