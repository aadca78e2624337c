package metrics

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"apiproxy.internal/shared/status"
)

// gauges is a collector that asks for the state at each scrape.
type gauges func() State

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(prometheus.BuildFQName(namespace, "", name), help, labels, nil)
}

var (
	leaderDesc       = describe("leader", "1 if this controller is the leader, 0 if it is a follower.")
	writableDesc     = describe("store_writable", "1 while this controller can write to the store; 0 without a NATS quorum or disk space.")
	storesDesc       = describe("stores", "NATS servers that replicate the controllers' store, by state, as seen by the leader.", "state")
	epochDesc        = describe("epoch", "Current leader term; increases with each new leader.")
	revisionDesc     = describe("config_revision", "Newest published revision of the configuration.")
	pendingDesc      = describe("config_pending_nodes", "Live nodes that have not applied the latest configuration revision.")
	nodesDesc        = describe("nodes", "Nodes by state; left means that the node was stopped, or that an operator removed it.", "state")
	nodeStateDesc    = describe("node_state", "1 for the node's current state; absent once the node has left.", "node", "state")
	nodeRevisionDesc = describe("node_config_revision", "Configuration revision last reported by the node.", "node")
	breakerDesc      = describe("breaker_state", "1 for the current state of the cluster-wide circuit breaker, 0 for other states.", "provider", "state")
	utilisationDesc  = describe("limit_utilisation", "Requests admitted per second as a fraction of the limit's rate, 0 to 1.", "limit")
	overshootDesc    = describe("limit_overshoot_bound", "Upper bound on requests admitted in excess of rate x T + burst. Above 0 while a node has not released its share of a lowered limit, or has been disconnected for longer than hold under a limit with on_disconnect: open.", "limit")
	withheldDesc     = describe("withheld_ratio", "Largest fraction of any rate limit held by an unresponsive node, 0 to 1.", "node")
	certificateDesc  = describe("certificate_expiry_timestamp_seconds", "When a certificate that the controller shows expires, in Unix time: listen or nats.", "certificate")
	quotaDescs       = [...]*prometheus.Desc{
		quotaGauge("limit", "Quota limit of an account's window, in the plan's units."),
		quotaGauge("used", "Quota units used in an account's window, including usage outside this proxy."),
		quotaGauge("foreign", "Quota units used outside this proxy in an account's window."),
		quotaGauge("resets_in_seconds", "Time until the window resets; absent if it refills continuously."),
		quotaGauge("forecast_seconds", "Time until the quota runs out at the usage rate of the last day (the last hour for windows of up to a day); absent if it lasts until the reset."),
		quotaGauge("closed", "1 while requests are blocked because the provider reported this window's quota or rate limit as exceeded."),
		quotaGauge("unaccounted", "Quota units that lost nodes may have spent; not included in api_proxy_quota_used."),
		quotaGauge("spent", "1 while the window refuses requests until it resets."),
		quotaGauge("utilisation", "How much of a plan's rate window is in use, 0 to 1; 0 for periods of over a minute."),
	}
)

var keyDesc = prometheus.NewDesc("api_proxy_key_state", "1 for the API key's current state, 0 for other states.",
	[]string{"provider", "account", "key", "state"}, nil)

func quotaGauge(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("api_proxy_quota_"+name, help, []string{"provider", "account", "window"}, nil)
}

var (
	storeStates   = [...]string{status.StoreAgrees, status.StoreBehind, status.StoreAway, status.StoreUnknown}
	nodeStates    = [...]string{"live", "suspect", "draining", "gone", NodeLeft}
	breakerStates = [...]string{"closed", "open", "half_open"}
	keyStates     = [...]string{"ok", "missing", "disabled", "rejected"}
)

// Describe is prometheus.Collector.
func (gauges) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{leaderDesc, writableDesc, storesDesc, epochDesc, revisionDesc, pendingDesc, nodesDesc, nodeStateDesc, nodeRevisionDesc, breakerDesc, utilisationDesc, overshootDesc, withheldDesc} {
		ch <- d
	}
	ch <- keyDesc
	ch <- certificateDesc
	for _, d := range quotaDescs {
		ch <- d
	}
}

// Collect is prometheus.Collector.
func (g gauges) Collect(ch chan<- prometheus.Metric) {
	s := g()
	send := func(d *prometheus.Desc, value float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	send(leaderDesc, oneIf(s.Leader))
	send(writableDesc, oneIf(s.Writable))
	for _, state := range storeStates {
		send(storesDesc, float64(s.Stores[state]), state)
	}
	send(epochDesc, float64(s.Epoch))
	send(revisionDesc, float64(s.Revision))
	send(pendingDesc, float64(s.PendingNodes))
	for _, state := range nodeStates {
		send(nodesDesc, float64(s.Nodes[state]), state)
	}
	for _, m := range s.Members {
		send(nodeStateDesc, 1, m.ID, m.State)
		send(nodeRevisionDesc, float64(m.Revision), m.ID)
	}
	for provider, current := range s.Breakers {
		for _, state := range breakerStates {
			send(breakerDesc, oneIf(state == current), provider, state)
		}
	}
	for name, l := range s.Limits {
		send(utilisationDesc, l.Utilisation, name)
		send(overshootDesc, l.Overshoot, name)
	}
	for node, ratio := range s.Withheld {
		send(withheldDesc, ratio, node)
	}
	for name, expiry := range s.Certificates {
		send(certificateDesc, float64(expiry.Unix()), name)
	}
	for _, k := range s.Keys {
		for _, state := range keyStates {
			send(keyDesc, oneIf(state == k.State), k.Provider, k.Account, k.Key, state)
		}
	}
	for _, w := range s.Windows {
		for i, value := range []*float64{&w.Limit, &w.Used, &w.Foreign, w.ResetsIn, w.Forecast, new(oneIf(w.Closed)), &w.Unaccounted, new(oneIf(w.Spent)), &w.Utilisation} {
			if value != nil {
				send(quotaDescs[i], *value, w.Provider, w.Account, w.Window)
			}
		}
	}
}

func oneIf(is bool) float64 {
	if is {
		return 1
	}
	return 0
}

func statusText(code int) string { return strconv.Itoa(code) }
