package node

import (
	"errors"

	"apiproxy.internal/dataplane/node/internal/cacheconn"
	"apiproxy.internal/shared/config"
)

// The predecessor shared its limits through Redis. Here Redis shares only the cache, so each of several nodes without a
// controller would spend a whole plan.

const addController = "start a controller, whose Kubernetes manifest is deploy/k8s/base/controller.yaml, and set --nats-url (APIPROXY_NATS_URL) " +
	"as in docs/operate/migrate-from-openresty.md; if this is the only node, set --only-node (APIPROXY_ONLY_NODE=true)"

var errPlanWithoutController = errors.New("this node has Redis and a plan or budget, but no controller; Redis shares only the cache, " +
	"so each node would spend the whole quota; " + addController)

// mayHaveUnseenPeers reports whether a standalone node uses Redis, which suggests that there are more such nodes.
func (o *Options) mayHaveUnseenPeers(doc *config.Document) bool {
	_, hasRedis, _ := cacheconn.RedisOptions(o.Lookup)
	return o.NATSURL == "" && !o.OnlyNode && (hasRedis || doc.Proxy.SharedCache == config.SharedRedis)
}

func (o *Options) unsharedRates(doc *config.Document) []config.Problem {
	if !o.mayHaveUnseenPeers(doc) {
		return nil
	}
	return []config.Problem{{
		Path: "rate_limit", Message: "without a controller, the rates count for each node, because Redis shares only the cache", Remedy: addController,
	}}
}
