// Package metrics counts what a controller does and shows it to Prometheus.
// Nothing is global: several controllers in one process count apart.
package metrics

import (
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

const namespace = "api_proxy_control"

// Metrics are those of one controller. Safe for simultaneous use.
type Metrics struct {
	registry *prometheus.Registry

	Reports          prometheus.Counter     // that nodes have sent
	Answers          prometheus.Counter     // that nodes were sent
	ReportsOvertaken prometheus.Counter     // of the first, not read because a newer one was there
	ReportsRefused   *prometheus.CounterVec // by reason: unreadable, foreign, duplicate_id, too_old
	NATSRefused      *prometheus.CounterVec // by reason: login, permission
	Publications     *prometheus.CounterVec // of configurations, by result: published, refused, failed
	Transitions      *prometheus.CounterVec // of breakers, by provider and to
	Events           *prometheus.CounterVec // by event
	Purges           *prometheus.CounterVec // of caches, by result: acknowledged, incomplete, failed
	Notifications    *prometheus.CounterVec // by result: delivered, failed, expired
	requests         *prometheus.CounterVec
	requestDuration  *prometheus.HistogramVec
}

// NodeLeft counts the nodes that are gone as was meant apart from those that are
// missing.
const NodeLeft = "left"

// State is what a scrape finds.
type State struct {
	Leader       bool
	Writable     bool           // the store takes changes
	Stores       map[string]int // servers that keep what is stored, by state; see status.Store
	Epoch        uint64
	Revision     uint64
	PendingNodes int            // live nodes that do not run the revision
	Nodes        map[string]int // by state, or NodeLeft
	Breakers     map[string]string
	Limits       map[string]Limit
	Windows      []Window
	Keys         []Key
	Withheld     map[string]float64 // by node, the largest part of a limit
	Members      []Member
	Certificates map[string]time.Time // expiry times, by name
}

// Member is a node that has not left the cluster.
type Member struct {
	ID, State string
	Revision  uint64
}

// Key is the state of a key of a provider's account.
type Key struct{ Provider, Account, Key, State string }

// Window is a window of a provider's account, in units and seconds.
type Window struct {
	Provider, Account, Window string
	Limit, Used, Foreign      float64
	Unaccounted               float64
	ResetsIn, Forecast        *float64 // nil = never, or not before that
	Closed, Spent             bool
	Utilisation               float64
}

// Limit is how much of a cluster-wide limit is used.
type Limit struct {
	Utilisation float64 // 0 to 1
	Overshoot   float64 // requests beyond rate × T + burst that could pass at most
}

// New makes the metrics of a controller of that version; state is asked at each
// scrape and must be safe for simultaneous use.
func New(version string, state func() State) *Metrics {
	m := &Metrics{registry: prometheus.NewRegistry()}
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Namespace: namespace, Name: name, Help: help})
		m.registry.MustRegister(c)
		return c
	}
	vector := func(name, help string, labels ...string) *prometheus.CounterVec {
		c := prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: namespace, Name: name, Help: help}, labels)
		m.registry.MustRegister(c)
		return c
	}
	m.Reports = counter("reports_total", "Reports received from nodes.")
	m.Answers = counter("answers_total", "Responses to the nodes' reports.")
	m.ReportsOvertaken = counter("reports_overtaken_total", "Reports skipped because a newer one from the same node had arrived; a high rate means that the controller needs more CPU.")
	m.ReportsRefused = vector("reports_refused_total", "Node reports rejected by the leader, by reason.", "reason")
	m.NATSRefused = vector("nats_refused_total", "Authentication and publish attempts denied by NATS, by reason.", "reason")
	m.Publications = vector("config_publications_total", "Attempts to publish a configuration, by result.", "result")
	m.Transitions = vector("breaker_transitions_total", "Transitions of the cluster's circuit breakers, by the state entered.", "provider", "to")
	m.Events = vector("events_total", "Events, by kind.", "event")
	m.Purges = vector("cache_purges_total", "Cache purges requested by operators, by result: acknowledged (by all nodes), incomplete (a node timed out) or failed (not stored, nothing purged).", "result")
	m.Notifications = vector("notifications_total", "Webhook deliveries, by result: delivered, failed (will be retried), refused (not retried) or expired (dropped after a day).", "result")
	m.requests = vector("http_requests_total", "Requests to the control plane's API.", "method", "route", "code")
	m.requestDuration = prometheus.NewHistogramVec(prometheus.HistogramOpts{Namespace: namespace,
		Name: "http_request_duration_seconds", Help: "Time to respond to a request to the control plane's API.",
		Buckets: []float64{0.001, 0.005, 0.01, 0.025, 0.1, 0.5, 1, 5, 30, 60}}, []string{"route"})
	info := prometheus.NewGauge(prometheus.GaugeOpts{Namespace: namespace, Name: "build_info",
		Help: "Always 1; the version is a label.", ConstLabels: prometheus.Labels{"version": version}})
	info.Set(1)
	m.registry.MustRegister(m.requestDuration, info, gauges(state),
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	// An alert on a rate needs a zero to start from.
	for _, reason := range []string{"unreadable", "foreign", "duplicate_id", "too_old"} {
		m.ReportsRefused.WithLabelValues(reason)
	}
	for _, reason := range []string{"login", "permission"} {
		m.NATSRefused.WithLabelValues(reason)
	}
	for _, result := range []string{"published", "refused", "failed"} {
		m.Publications.WithLabelValues(result)
	}
	for _, result := range []string{"acknowledged", "incomplete", "failed"} {
		m.Purges.WithLabelValues(result)
	}
	for _, result := range []string{"delivered", "failed", "refused", "expired"} {
		m.Notifications.WithLabelValues(result)
	}
	return m
}

// Request counts one request to the API; route is its pattern, never its path.
func (m *Metrics) Request(method, route string, code int, took time.Duration) {
	m.requests.WithLabelValues(method, route, statusText(code)).Inc()
	m.requestDuration.WithLabelValues(route).Observe(took.Seconds())
}

// Handler serves the metrics.
func (m *Metrics) Handler() http.Handler {
	return promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{})
}
