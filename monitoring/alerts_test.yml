# Cases in which an alert fires, and cases in which it must not. "nothing is there" and
# "all is well" name every alert: what it says when its series are absent, and when
# they are at zero.
#   promtool test rules monitoring/alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 30s

tests:
  - name: errors on two nodes, counted together
    interval: 30s
    input_series:
      - {series: 'api_proxy_requests_failure_total{provider="zerion", instance="a"}', values: '0+15x40'}
      - {series: 'api_proxy_requests_failure_total{provider="zerion", instance="b"}', values: '0x40'}
      - {series: 'api_proxy_requests_total{provider="zerion", method="GET", instance="a"}', values: '0+30x40'}
      - {series: 'api_proxy_requests_total{provider="zerion", method="POST", instance="a"}', values: '0+15x40'}
      - {series: 'api_proxy_requests_total{provider="zerion", method="GET", instance="b"}', values: '0+15x40'}
      - {series: 'api_proxy_requests_failure_total{provider="alchemy", instance="a"}', values: '0+5x40'}
      - {series: 'api_proxy_requests_total{provider="alchemy", method="POST", instance="a"}', values: '0+60x40'}
      - {series: 'api_proxy_requests_failure_total{provider="coingecko", instance="a"}', values: '0x40'}
      - {series: 'api_proxy_requests_total{provider="coingecko", method="GET", instance="a"}', values: '0x40'}
    alert_rule_test:
      - eval_time: 3m
        alertname: HighErrorRate
        exp_alerts: []
      - eval_time: 15m
        alertname: HighErrorRate
        exp_alerts:
          - exp_labels: {severity: warning, provider: zerion}
            exp_annotations: {runbook: monitoring/runbooks/HighErrorRate.md, summary: "25% of requests to zerion are failing"}
  - name: an end user over the limit is no error, and hides none
    interval: 30s
    input_series:
      - {series: 'api_proxy_requests_total{provider="zerion"}', values: '0+330x60'}
      - {series: 'api_proxy_requests_failure_total{provider="zerion"}', values: '0+300x60'}
      - {series: 'api_proxy_rate_limited_total{provider="zerion", limit="per_user"}', values: '0+300x60'}
      - {series: 'api_proxy_requests_error_total{provider="zerion", error_type="rate_limit"}', values: '0+300x60'}
      # The only user of a small plan.
      - {series: 'api_proxy_requests_total{provider="coingecko"}', values: '0+1x60'}
      - {series: 'api_proxy_requests_failure_total{provider="coingecko"}', values: '0+1x60'}
      - {series: 'api_proxy_rate_limited_total{provider="coingecko", limit="per_user"}', values: '0+1x60'}
      # A quarter of the other users' requests fail.
      - {series: 'api_proxy_requests_total{provider="alchemy"}', values: '0+660x60'}
      - {series: 'api_proxy_requests_failure_total{provider="alchemy"}', values: '0+615x60'}
      - {series: 'api_proxy_rate_limited_total{provider="alchemy", limit="per_user"}', values: '0+600x60'}
    alert_rule_test:
      - eval_time: 25m
        alertname: HighErrorRate
        exp_alerts:
          - exp_labels: {severity: warning, provider: alchemy}
            exp_annotations: {runbook: monitoring/runbooks/HighErrorRate.md, summary: "25% of requests to alchemy are failing"}
      - {eval_time: 25m, alertname: BudgetSpent, exp_alerts: []}
      - {eval_time: 25m, alertname: CallersRefused, exp_alerts: []}
      - {eval_time: 25m, alertname: RequestsRejected, exp_alerts: []}
  - name: slow, and slow for a moment only
    interval: 30s
    input_series:
      - {series: 'api_proxy_latency_avg_ms{provider="zerion", instance="a"}', values: '1500x40'}
      - {series: 'api_proxy_latency_avg_ms{provider="alchemy", instance="a"}', values: '200x10 1500x6 200x40'}
      - {series: 'api_proxy_latency_avg_ms{provider="coingecko", instance="a"}', values: '1000x40'}
      # One request was slow, and the cache or other nodes have served the rest.
      - {series: 'api_proxy_latency_avg_ms{provider="etherscan", instance="a"}', values: '1500x1 0x40'}
      - {series: 'api_proxy_requests_total{provider="etherscan", instance="b"}', values: '0+2x40'}
    alert_rule_test:
      - eval_time: 4m
        alertname: HighLatency
        exp_alerts: []
      - eval_time: 8m
        alertname: HighLatency
        exp_alerts:
          - exp_labels: {severity: warning, provider: zerion, instance: a}
            exp_annotations: {runbook: monitoring/runbooks/HighLatency.md, summary: "Average latency for zerion is 1.5k ms on a"}
  - name: a breaker that stays open on one node, one that is half open
    interval: 30s
    input_series:
      - {series: 'api_proxy_circuit_breaker_state{provider="zerion", state="open", instance="a"}', values: '1x20'}
      - {series: 'api_proxy_circuit_breaker_state{provider="zerion", state="open", instance="b"}', values: '0x20'}
      - {series: 'api_proxy_circuit_breaker_state{provider="zerion", state="closed", instance="b"}', values: '1x20'}
      - {series: 'api_proxy_circuit_breaker_state{provider="alchemy", state="half_open", instance="a"}', values: '1x20'}
      - {series: 'api_proxy_circuit_breaker_state{provider="alchemy", state="open", instance="a"}', values: '1 0x20'}
    alert_rule_test:
      - eval_time: 30s
        alertname: CircuitBreakerOpen
        exp_alerts: []
      - eval_time: 3m
        alertname: CircuitBreakerOpen
        exp_alerts:
          - exp_labels: {severity: critical, provider: zerion}
            exp_annotations: {runbook: monitoring/runbooks/CircuitBreakerOpen.md, summary: "The circuit breaker for zerion is open"}
  - name: stored responses
    interval: 30s
    input_series:
      - {series: 'api_proxy_degraded_responses_total{provider="zerion", reason="upstream_error", instance="a"}', values: '0+3x40'}
      - {series: 'api_proxy_degraded_responses_total{provider="alchemy", reason="circuit_breaker", instance="a"}', values: '7x40'}
    alert_rule_test:
      - eval_time: 10m
        alertname: DegradedAnswers
        exp_alerts:
          - exp_labels: {severity: warning, provider: zerion, reason: upstream_error}
            exp_annotations: {runbook: monitoring/runbooks/DegradedAnswers.md, summary: "Cached responses are being served as a fallback for zerion (upstream_error)"}
  - name: a spare that replaces a failed upstream, one that is preferred
    interval: 30s
    input_series:
      - {series: 'api_proxy_chain_failover{provider="alchemy", upstream="alchemy/spare", instance="a"}', values: '1x40'}
      - {series: 'api_proxy_chain_failover{provider="infura", upstream="infura/spare", instance="a"}', values: '0x40'}
    alert_rule_test:
      - eval_time: 5m
        alertname: UpstreamReplaced
        exp_alerts:
          - exp_labels: {severity: warning, provider: alchemy}
            exp_annotations: {runbook: monitoring/runbooks/UpstreamReplaced.md, summary: "An upstream of alchemy has failed or is behind, and another one serves"}
  - name: a limit that is nearly used up, one that is not
    interval: 30s
    input_series:
      - {series: 'api_proxy_control_limit_utilisation{limit="global"}', values: '0.95x40'}
      - {series: 'api_proxy_control_limit_utilisation{limit="zerion"}', values: '0.9x40'}
      - {series: 'api_proxy_quota_utilisation{provider="zerion", account="default", window="second"}', values: '1x40'}
      - {series: 'api_proxy_quota_utilisation{provider="alchemy", account="default", window="throughput"}', values: '0x8 1x3 0x29'}
    alert_rule_test:
      - eval_time: 4m
        alertname: LimitSaturated
        exp_alerts: []
      - eval_time: 10m
        alertname: LimitSaturated
        exp_alerts:
          - exp_labels: {severity: warning, limit: global}
            exp_annotations: {runbook: monitoring/runbooks/LimitSaturated.md, summary: "Rate limit global is at 95% of capacity"}
          - exp_labels: {severity: warning, limit: zerion/default/second}
            exp_annotations: {runbook: monitoring/runbooks/LimitSaturated.md, summary: "Rate limit zerion/default/second is at 100% of capacity"}
  - name: a key that is missing
    interval: 30s
    input_series:
      - {series: 'api_proxy_requests_error_total{provider="zerion", error_type="credential_missing", instance="a"}', values: '0+1x40'}
      - {series: 'api_proxy_requests_error_total{provider="alchemy", error_type="credential_missing", instance="a"}', values: '0x40'}
    alert_rule_test:
      - eval_time: 5m
        alertname: CredentialMissing
        exp_alerts:
          - exp_labels: {severity: critical, provider: zerion, instance: a}
            exp_annotations: {runbook: monitoring/runbooks/CredentialMissing.md, summary: "a has no usable API key for zerion and is returning 503"}
  - name: a node at its caps
    interval: 30s
    input_series:
      - {series: 'api_proxy_requests_error_total{provider="zerion", error_type="overload", instance="a"}', values: '0+1x40'}
      - {series: 'api_proxy_requests_error_total{provider="zerion", error_type="overload", instance="b"}', values: '0x40'}
    alert_rule_test:
      - eval_time: 5m
        alertname: Overload
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations: {runbook: monitoring/runbooks/Overload.md, summary: "a is overloaded and is shedding requests"}
  - name: a node that does not answer, one that was away for a scrape
    interval: 30s
    input_series:
      - {series: 'up{job="api-proxy", instance="a"}', values: '0x20'}
      - {series: 'up{job="api-proxy", instance="b"}', values: '1 0 1x20'}
      - {series: 'api_proxy_control_nodes{state="live"}', values: '1x20'}
      - {series: 'api_proxy_control_nodes{state="suspect"}', values: '0x20'}
      - {series: 'api_proxy_control_nodes{state="gone"}', values: '0x20'}
      - {series: 'api_proxy_control_nodes{state="left"}', values: '3x20'}
    alert_rule_test:
      - eval_time: 30s
        alertname: NodeLost
        exp_alerts: []
      - eval_time: 5m
        alertname: NodeLost
        exp_alerts:
          - exp_labels: {severity: critical, job: api-proxy, instance: a}
            exp_annotations: {runbook: monitoring/runbooks/NodeLost.md, summary: "A node is down or unreachable (a)"}
  - name: a silent node holds a share, another one only during a takeover
    interval: 30s
    input_series:
      - {series: 'api_proxy_control_withheld_ratio{node="a"}', values: '0.25x10 0x10'}
      - {series: 'api_proxy_control_withheld_ratio{node="b"}', values: '0 0 0 0 1 0x15'}
    alert_rule_test:
      - eval_time: 2m
        alertname: ShareWithheld
        exp_alerts:
          - exp_labels: {severity: warning, node: a}
            exp_annotations: {runbook: monitoring/runbooks/ShareWithheld.md, summary: "Unresponsive node a still holds 25% of a rate limit. If it is no longer running: apiproxy nodes forget a"}
      - eval_time: 8m
        alertname: ShareWithheld
        exp_alerts: []
  - name: a lost node leaves units unaccounted until an operator corrects the total
    interval: 30s
    input_series:
      - {series: 'api_proxy_quota_unaccounted{provider="alchemy", account="main", window="month"}', values: '400x20 90x10'}
      - {series: 'api_proxy_quota_unaccounted{provider="zerion", account="few", window="day"}', values: '3x30'}
      - {series: 'api_proxy_quota_limit{provider="zerion", account="few", window="day"}', values: '300x30'}
      - {series: 'api_proxy_quota_unaccounted{provider="zerion", account="soon", window="day"}', values: '30x30'}
      - {series: 'api_proxy_quota_limit{provider="zerion", account="soon", window="day"}', values: '300x30'}
      - {series: 'api_proxy_quota_resets_in_seconds{provider="zerion", account="soon", window="day"}', values: '900-30x30'}
      - {series: 'api_proxy_quota_resets_in_seconds{provider="zerion", account="few", window="day"}', values: '30000x30'}
      - {series: 'api_proxy_quota_resets_in_seconds{provider="alchemy", account="main", window="month"}', values: '1000000x30'}
      - {series: 'api_proxy_quota_limit{provider="alchemy", account="main", window="month"}', values: '10000x30'}
    alert_rule_test:
      - eval_time: 6m
        alertname: QuotaUnaccounted
        exp_alerts:
          - exp_labels: {severity: warning, provider: alchemy, account: main, window: month}
            exp_annotations: {runbook: monitoring/runbooks/QuotaUnaccounted.md, summary: "Quota usage of alchemy/main (month) may be undercounted by up to 400 units because nodes were lost"}
      - eval_time: 13m
        alertname: QuotaUnaccounted
        exp_alerts: []
  - name: a node that the control plane misses
    interval: 30s
    input_series:
      - {series: 'up{job="api-proxy", instance="b"}', values: '1x20'}
      - {series: 'api_proxy_control_node_state{node="b", state="draining"}', values: '1x20'}
      - {series: 'api_proxy_control_node_state{node="c", state="gone"}', values: '1x20'}
    alert_rule_test:
      - eval_time: 5m
        alertname: NodeLost
        exp_alerts:
          - exp_labels: {severity: critical, node: c, state: gone}
            exp_annotations: {runbook: monitoring/runbooks/NodeLost.md, summary: "A node is down or unreachable (c)"}
  - name: no control plane
    interval: 30s
    input_series:
      - {series: 'up{job="control-plane", instance="c"}', values: '0x20'}
    alert_rule_test:
      - eval_time: 5m
        alertname: ControlPlaneLost
        exp_alerts:
          - exp_labels: {severity: critical, job: control-plane, instance: c}
            exp_annotations: {runbook: monitoring/runbooks/ControlPlaneLost.md, summary: "The control plane has no leader: nodes keep serving, but limits and configuration cannot change"}
  - name: controllers, but no leader
    interval: 30s
    input_series:
      - {series: 'up{job="control-plane", instance="c"}', values: '1x20'}
      - {series: 'api_proxy_control_leader{job="control-plane", instance="c"}', values: '0x20'}
      - {series: 'api_proxy_control_leader{job="control-plane", instance="d"}', values: '0x20'}
    alert_rule_test:
      - eval_time: 5m
        alertname: ControlPlaneLost
        exp_alerts:
          - exp_labels: {severity: critical, job: control-plane}
            exp_annotations: {runbook: monitoring/runbooks/ControlPlaneLost.md, summary: "The control plane has no leader: nodes keep serving, but limits and configuration cannot change"}
  - name: one leads, one stands by
    interval: 30s
    input_series:
      - {series: 'up{job="control-plane", instance="c"}', values: '1x20'}
      - {series: 'api_proxy_control_leader{job="control-plane", instance="c"}', values: '0x20'}
      - {series: 'api_proxy_control_leader{job="control-plane", instance="d"}', values: '1x20'}
    alert_rule_test:
      - eval_time: 5m
        alertname: ControlPlaneLost
        exp_alerts: []
  - name: no NATS; a standalone node has none either
    interval: 30s
    input_series:
      - {series: 'api_proxy_nats_connected{instance="a"}', values: '0x20'}
      - {series: 'api_proxy_coordination_mode{instance="a", mode="standalone"}', values: '0x20'}
      - {series: 'api_proxy_nats_connected{instance="b"}', values: '0x20'}
      - {series: 'api_proxy_coordination_mode{instance="b", mode="standalone"}', values: '1x20'}
      - {series: 'api_proxy_nats_connected{instance="c"}', values: '1x20'}
      - {series: 'api_proxy_coordination_mode{instance="c", mode="standalone"}', values: '0x20'}
    alert_rule_test:
      - eval_time: 30s
        alertname: NATSLost
        exp_alerts: []
      - eval_time: 3m
        alertname: NATSLost
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations: {runbook: monitoring/runbooks/NATSLost.md, summary: "a has no connection to NATS"}
  - name: a node without a share, one that holds its last
    interval: 30s
    input_series:
      - {series: 'api_proxy_coordination_mode{instance="a", mode="closed"}', values: '1x20'}
      - {series: 'api_proxy_coordination_mode{instance="b", mode="closed"}', values: '0x20'}
      - {series: 'api_proxy_coordination_mode{instance="b", mode="holding"}', values: '1x20'}
    alert_rule_test:
      - eval_time: 2m
        alertname: NodeClosed
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, mode: closed}
            exp_annotations: {runbook: monitoring/runbooks/NodeClosed.md, summary: "a has no rate limit lease and is refusing requests"}
  - name: a configuration that a node does not run, one that took a moment
    interval: 30s
    input_series:
      - {series: 'api_proxy_control_config_revision', values: '2x4 3x20'}
      - {series: 'api_proxy_control_node_config_revision{node="a"}', values: '1 2x24'}
      - {series: 'api_proxy_control_node_state{node="a", state="live"}', values: '1x25'}
      - {series: 'api_proxy_control_node_config_revision{node="b"}', values: '1x25'}
      - {series: 'api_proxy_control_node_state{node="b", state="gone"}', values: '1x25'}
    alert_rule_test:
      - eval_time: 1m30s
        alertname: ConfigNotApplied
        exp_alerts: []
      - eval_time: 6m
        alertname: ConfigNotApplied
        exp_alerts:
          - exp_labels: {severity: warning, node: a}
            exp_annotations: {runbook: monitoring/runbooks/ConfigNotApplied.md, summary: "a has not applied the latest configuration"}
  - name: a configuration that a node could not use
    interval: 30s
    input_series:
      - {series: 'api_proxy_config_refused_total{instance="a"}', values: '0x4 1x20'}
      - {series: 'api_proxy_config_refused_total{instance="b"}', values: '1x24'}
    alert_rule_test:
      - eval_time: 5m
        alertname: ConfigRefused
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {runbook: monitoring/runbooks/ConfigRefused.md, summary: "a rejected a configuration update"}
      - eval_time: 30m
        alertname: ConfigRefused
        exp_alerts: []
  - name: a limit that may be exceeded
    interval: 30s
    input_series:
      - {series: 'api_proxy_control_limit_overshoot_bound{limit="zerion"}', values: '0x4 120x20'}
      - {series: 'api_proxy_control_limit_overshoot_bound{limit="global"}', values: '0x4 50 0x19'}
    alert_rule_test:
      - eval_time: 1m
        alertname: OverAdmission
        exp_alerts: []
      - eval_time: 2m30s
        alertname: OverAdmission
        exp_alerts: []
      - eval_time: 5m
        alertname: OverAdmission
        exp_alerts:
          - exp_labels: {severity: warning, limit: zerion}
            exp_annotations: {runbook: monitoring/runbooks/OverAdmission.md, summary: "Rate limit zerion may be exceeded by up to 120 requests"}
  - name: log lines that were dropped now, and long ago
    interval: 30s
    input_series:
      - {series: 'api_proxy_log_dropped_total{instance="a"}', values: '0x8 5x20'}
      - {series: 'api_proxy_log_dropped_total{instance="b"}', values: '9x28'}
    alert_rule_test:
      - eval_time: 1m
        alertname: LogLinesDropped
        exp_alerts: []
      - eval_time: 5m
        alertname: LogLinesDropped
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations: {runbook: monitoring/runbooks/LogLinesDropped.md, summary: "a dropped 5 log lines"}
  - name: an entry of the store cannot be used
    interval: 30s
    input_series:
      - {series: 'api_proxy_control_events_total{instance="c", event="store_damaged"}', values: '0x40 1x80'}
      - {series: 'process_start_time_seconds{instance="c", job="control-plane"}', values: '0x120'}
    alert_rule_test:
      - eval_time: 10m
        alertname: StoreDamaged
        exp_alerts: []
      - eval_time: 22m
        alertname: StoreDamaged
        exp_alerts:
          - exp_labels: {severity: warning, instance: c, event: store_damaged}
            exp_annotations: {runbook: monitoring/runbooks/StoreDamaged.md, summary: "c found a corrupt or invalid entry in the store"}
      - eval_time: 45m
        alertname: StoreDamaged
        exp_alerts: []
  - name: an entry of the store cannot be used, found at the start
    interval: 30s
    input_series:
      - {series: 'api_proxy_control_events_total{instance="c", event="store_damaged"}', values: '1x80'}
      - {series: 'process_start_time_seconds{instance="c", job="control-plane"}', values: '0x80'}
    alert_rule_test:
      - eval_time: 1m
        alertname: StoreDamaged
        exp_alerts:
          - exp_labels: {severity: warning, instance: c, event: store_damaged}
            exp_annotations: {runbook: monitoring/runbooks/StoreDamaged.md, summary: "c found a corrupt or invalid entry in the store"}
      - eval_time: 20m
        alertname: StoreDamaged
        exp_alerts: []
  - name: a stranger at NATS
    interval: 30s
    input_series:
      - {series: 'api_proxy_control_nats_refused_total{instance="c", reason="login"}', values: '0x4 1x20'}
      - {series: 'api_proxy_control_nats_refused_total{instance="c", reason="permission"}', values: '0x24'}
      - {series: 'api_proxy_control_reports_refused_total{instance="c", reason="duplicate_id"}', values: '0x24'}
    alert_rule_test:
      - eval_time: 1m
        alertname: StrangerRefused
        exp_alerts: []
      - eval_time: 4m
        alertname: StrangerRefused
        exp_alerts:
          - exp_labels: {severity: warning, instance: c, reason: login}
            exp_annotations: {runbook: monitoring/runbooks/StrangerRefused.md, summary: "The control plane refused a NATS client (login)"}
  - name: quotas of accounts, of which a day is spent, a month will be, and a minute always is
    interval: 1m
    input_series:
      - {series: 'api_proxy_quota_limit{provider="alchemy", account="main", window="month"}', values: '1000x60'}
      - {series: 'api_proxy_quota_used{provider="alchemy", account="main", window="month"}', values: '620x60'}
      - {series: 'api_proxy_quota_foreign{provider="alchemy", account="main", window="month"}', values: '150x60'}
      - {series: 'api_proxy_quota_resets_in_seconds{provider="alchemy", account="main", window="month"}', values: '1000000x60'}
      - {series: 'api_proxy_quota_forecast_seconds{provider="alchemy", account="main", window="month"}', values: '432000x60'}
      - {series: 'api_proxy_quota_limit{provider="zerion", account="default", window="day"}', values: '2000x60'}
      - {series: 'api_proxy_quota_spent{provider="zerion", account="default", window="day"}', values: '0 1x60'}
      - {series: 'api_proxy_quota_foreign{provider="zerion", account="default", window="day"}', values: '0x60'}
      - {series: 'api_proxy_quota_resets_in_seconds{provider="zerion", account="default", window="day"}', values: '30000x60'}
      - {series: 'api_proxy_quota_forecast_seconds{provider="zerion", account="default", window="day"}', values: '0x60'}
      - {series: 'api_proxy_quota_limit{provider="coingecko", account="default", window="minute"}', values: '30x60'}
      - {series: 'api_proxy_quota_spent{provider="coingecko", account="default", window="minute"}', values: '1x60'}
      - {series: 'api_proxy_quota_foreign{provider="coingecko", account="default", window="minute"}', values: '0x60'}
      - {series: 'api_proxy_quota_resets_in_seconds{provider="coingecko", account="default", window="minute"}', values: '30x60'}
      - {series: 'api_proxy_quota_forecast_seconds{provider="coingecko", account="default", window="minute"}', values: '10x60'}
      - {series: 'api_proxy_key_state{provider="alchemy", account="main", key="a", state="ok"}', values: '1x60'}
      - {series: 'api_proxy_key_state{provider="alchemy", account="main", key="a", state="rejected"}', values: '0x60'}
      - {series: 'api_proxy_key_state{provider="alchemy", account="main", key="b", state="rejected"}', values: '1x60'}
    alert_rule_test:
      - eval_time: 40m
        alertname: KeyOut
        exp_alerts:
          - exp_labels: {severity: critical, provider: alchemy, account: main, key: b}
            exp_annotations: {runbook: monitoring/runbooks/KeyOut.md, summary: "alchemy has rejected API key b of account main"}
      - eval_time: 40m
        alertname: QuotaForecast
        exp_alerts:
          - exp_labels: {severity: warning, provider: alchemy, account: main, window: month}
            exp_annotations: {runbook: monitoring/runbooks/QuotaForecast.md, summary: "The quota of alchemy/main (month) will run out in 5d 0h 0m 0s, before it resets"}
      - eval_time: 40m
        alertname: QuotaSpent
        exp_alerts:
          - exp_labels: {severity: critical, provider: zerion, account: default, window: day}
            exp_annotations: {runbook: monitoring/runbooks/QuotaSpent.md, summary: "The quota of zerion/default (day) is exhausted"}
      - eval_time: 40m
        alertname: ForeignUse
        exp_alerts:
          - exp_labels: {severity: warning, provider: alchemy, account: main, window: month}
            exp_annotations: {runbook: monitoring/runbooks/ForeignUse.md, summary: "15% of the quota of alchemy/main (month) was used outside this proxy"}
  - name: a quota that the provider reports as exhausted, closed rate windows, and a short pause
    interval: 30s
    input_series:
      - {series: 'api_proxy_quota_used{provider="coingecko", account="main", window="month"}', values: '101x60'}
      - {series: 'api_proxy_quota_limit{provider="coingecko", account="main", window="month"}', values: '10000x60'}
      - {series: 'api_proxy_quota_spent{provider="coingecko", account="main", window="month"}', values: '0x9 1x39 0x10'}
      - {series: 'api_proxy_quota_resets_in_seconds{provider="coingecko", account="main", window="month"}', values: '864000-30x60'}
      - {series: 'api_proxy_quota_spent{provider="coingecko", account="main", window="minute"}', values: '1x60'}
      - {series: 'api_proxy_quota_resets_in_seconds{provider="coingecko", account="main", window="minute"}', values: '30x60'}
      - {series: 'api_proxy_quota_closed{provider="alchemy", account="main", window="second"}', values: '1x60'}
      - {series: 'api_proxy_quota_closed{provider="zerion", account="main", window="day"}', values: '0x14 1x3 0x41'}
      - {series: 'api_proxy_quota_resets_in_seconds{provider="zerion", account="main", window="day"}', values: '36000-30x60'}
    alert_rule_test:
      - eval_time: 4m
        alertname: QuotaSpent
        exp_alerts: []
      - eval_time: 9m
        alertname: QuotaSpent
        exp_alerts:
          - exp_labels: {severity: critical, provider: coingecko, account: main, window: month}
            exp_annotations: {runbook: monitoring/runbooks/QuotaSpent.md, summary: "The quota of coingecko/main (month) is exhausted"}
      - eval_time: 24m
        alertname: QuotaSpent
        exp_alerts:
          - exp_labels: {severity: critical, provider: coingecko, account: main, window: month}
            exp_annotations: {runbook: monitoring/runbooks/QuotaSpent.md, summary: "The quota of coingecko/main (month) is exhausted"}
      - eval_time: 25m
        alertname: QuotaSpent
        exp_alerts: []
  - name: a budget that keeps refusing, one that refused once, and another limit
    interval: 30s
    input_series:
      - {series: 'api_proxy_rate_limited_total{provider="zerion", limit="caller", instance="a"}', values: '0+3x40'}
      - {series: 'api_proxy_rate_limited_total{provider="alchemy", limit="caller", instance="a"}', values: '0x22 9x18'}
      - {series: 'api_proxy_rate_limited_total{provider="coingecko", limit="window", instance="a"}', values: '0+3x40'}
    alert_rule_test:
      - eval_time: 15m
        alertname: BudgetSpent
        exp_alerts:
          - exp_labels: {severity: warning, provider: zerion}
            exp_annotations: {runbook: monitoring/runbooks/BudgetSpent.md, summary: "A caller has reached its budget for zerion and is being rate limited"}
  - name: most requests rejected, a few rejected, and callers without a token
    interval: 30s
    input_series:
      - {series: 'api_proxy_requests_total{provider="zerion", method="GET", instance="a"}', values: '0+40x40'}
      - {series: 'api_proxy_requests_error_total{provider="zerion", error_type="upstream_4xx", instance="a"}', values: '0+30x40'}
      - {series: 'api_proxy_requests_error_total{provider="zerion", error_type="unauthorized", instance="a"}', values: '0+10x40'}
      - {series: 'api_proxy_requests_total{provider="alchemy", method="GET", instance="a"}', values: '0+40x40'}
      - {series: 'api_proxy_requests_error_total{provider="alchemy", error_type="upstream_4xx", instance="a"}', values: '0+4x40'}
      - {series: 'api_proxy_requests_error_total{provider="alchemy", error_type="forbidden", instance="a"}', values: '0+1x40'}
    alert_rule_test:
      - eval_time: 15m
        alertname: RequestsRejected
        exp_alerts:
          - exp_labels: {severity: critical, provider: zerion}
            exp_annotations: {runbook: monitoring/runbooks/RequestsRejected.md, summary: "zerion is rejecting 75% of requests with a 4xx status"}
      - eval_time: 15m
        alertname: CallersRefused
        exp_alerts:
          - exp_labels: {severity: warning, provider: zerion, error_type: unauthorized}
            exp_annotations: {runbook: monitoring/runbooks/CallersRefused.md, summary: "The proxy is denying requests to zerion (unauthorized)"}
  - name: one request in four minutes, with gaps of up to six
    interval: 30s
    input_series:
      - {series: 'api_proxy_requests_total{provider="zerion"}', values: '0x3 1x11 2x3 3x11 4x3 5x11 6x3 7x11 8x3 9x11'}
      - {series: 'api_proxy_requests_total{provider="alchemy"}', values: '0x3 1x11 2x3 3x11 4x3 5x11 6x3 7x11 8x3 9x11'}
      - {series: 'api_proxy_requests_failure_total{provider="zerion"}', values: '0x3 1x11 2x3 3x11 4x3 5x11 6x3 7x11 8x3 9x11'}
      - {series: 'api_proxy_requests_error_total{provider="zerion", error_type="upstream_4xx"}', values: '0x3 1x11 2x3 3x11 4x3 5x11 6x3 7x11 8x3 9x11'}
      - {series: 'api_proxy_requests_error_total{provider="zerion", error_type="forbidden"}', values: '0x3 1x11 2x3 3x11 4x3 5x11 6x3 7x11 8x3 9x11'}
      - {series: 'api_proxy_rate_limited_total{provider="zerion", limit="caller"}', values: '0x3 1x11 2x3 3x11 4x3 5x11 6x3 7x11 8x3 9x11'}
      - {series: 'api_proxy_requests_error_total{provider="alchemy", error_type="upstream_4xx"}', values: '0x51 1x30'}
      - {series: 'api_proxy_latency_avg_ms{provider="zerion", instance="a"}', values: '2000x1 0x5 2000x1 0x5 2000x1 0x5 2000x1 0x5 2000x1 0x5 2000x1 0x5 2000x1 0x5 2000x1 0x5 2000x1 0x5 2000x1 0x5'}
      - {series: 'api_proxy_circuit_breaker_state{provider="zerion", state="open"}', values: '1 0x6 1 0x6 1 0x6 1 0x6 1 0x6 1 0x6 1 0x6 1 0x6 1 0x6 1 0x6'}
      - {series: 'api_proxy_circuit_breaker_state{provider="zerion", state="closed"}', values: '0x80'}
    alert_rule_test:
      - eval_time: 31m30s
        alertname: HighErrorRate
        exp_alerts:
          - exp_labels: {severity: warning, provider: zerion}
            exp_annotations: {runbook: monitoring/runbooks/HighErrorRate.md, summary: "100% of requests to zerion are failing"}
      - eval_time: 31m30s
        alertname: RequestsRejected
        exp_alerts:
          - exp_labels: {severity: critical, provider: zerion}
            exp_annotations: {runbook: monitoring/runbooks/RequestsRejected.md, summary: "zerion is rejecting 100% of requests with a 4xx status"}
      - eval_time: 31m30s
        alertname: CallersRefused
        exp_alerts:
          - exp_labels: {severity: warning, error_type: forbidden, provider: zerion}
            exp_annotations: {runbook: monitoring/runbooks/CallersRefused.md, summary: "The proxy is denying requests to zerion (forbidden)"}
      - eval_time: 31m30s
        alertname: BudgetSpent
        exp_alerts:
          - exp_labels: {severity: warning, provider: zerion}
            exp_annotations: {runbook: monitoring/runbooks/BudgetSpent.md, summary: "A caller has reached its budget for zerion and is being rate limited"}
      - eval_time: 31m30s
        alertname: HighLatency
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, provider: zerion}
            exp_annotations: {runbook: monitoring/runbooks/HighLatency.md, summary: "Average latency for zerion is 2k ms on a"}
      - eval_time: 31m30s
        alertname: CircuitBreakerOpen
        exp_alerts:
          - exp_labels: {severity: critical, provider: zerion}
            exp_annotations: {runbook: monitoring/runbooks/CircuitBreakerOpen.md, summary: "The circuit breaker for zerion is open"}
  - name: the only route fails while the upstream's breaker is closed
    interval: 30s
    input_series:
      - {series: 'api_proxy_provider_health{provider="coingecko",instance="busy"}', values: '0x10'}
      - {series: 'api_proxy_provider_health{provider="coingecko",instance="idle"}', values: '1x10'}
      - {series: 'api_proxy_provider_health{provider="zerion",instance="busy"}', values: '0.5x10'}
    alert_rule_test:
      - eval_time: 2m
        alertname: CircuitBreakerOpen
        exp_alerts:
          - exp_labels: {severity: critical, provider: coingecko}
            exp_annotations: {runbook: monitoring/runbooks/CircuitBreakerOpen.md, summary: "The circuit breaker for coingecko is open"}
  - name: nothing is there
    interval: 30s
    input_series:
      - {series: 'up{job="another"}', values: '1x60'}
    alert_rule_test:
      - eval_time: 15m
        alertname: HighErrorRate
        exp_alerts: []
      - eval_time: 15m
        alertname: StoreDamaged
        exp_alerts: []
      - eval_time: 15m
        alertname: HighLatency
        exp_alerts: []
      - eval_time: 15m
        alertname: CircuitBreakerOpen
        exp_alerts: []
      - eval_time: 15m
        alertname: UpstreamReplaced
        exp_alerts: []
      - eval_time: 15m
        alertname: DegradedAnswers
        exp_alerts: []
      - eval_time: 15m
        alertname: LimitSaturated
        exp_alerts: []
      - eval_time: 15m
        alertname: BudgetSpent
        exp_alerts: []
      - eval_time: 15m
        alertname: RequestsRejected
        exp_alerts: []
      - eval_time: 15m
        alertname: CallersRefused
        exp_alerts: []
      - eval_time: 15m
        alertname: KeyOut
        exp_alerts: []
      - eval_time: 15m
        alertname: QuotaForecast
        exp_alerts: []
      - eval_time: 15m
        alertname: QuotaSpent
        exp_alerts: []
      - eval_time: 15m
        alertname: ForeignUse
        exp_alerts: []
      - eval_time: 15m
        alertname: CredentialMissing
        exp_alerts: []
      - eval_time: 15m
        alertname: Overload
        exp_alerts: []
      - eval_time: 15m
        alertname: NodeLost
        exp_alerts:
          - exp_labels: {severity: critical, job: api-proxy}
            exp_annotations: {runbook: monitoring/runbooks/NodeLost.md, summary: "A node is down or unreachable (no scrape targets)"}
      - eval_time: 15m
        alertname: ControlPlaneLost
        exp_alerts:
          - exp_labels: {severity: critical, job: control-plane}
            exp_annotations: {runbook: monitoring/runbooks/ControlPlaneLost.md, summary: "The control plane has no leader: nodes keep serving, but limits and configuration cannot change"}
      - eval_time: 15m
        alertname: ControllerLost
        exp_alerts: []
      - eval_time: 15m
        alertname: NoQuorum
        exp_alerts: []
      - eval_time: 15m
        alertname: NATSLost
        exp_alerts: []
      - eval_time: 15m
        alertname: RedisDown
        exp_alerts: []
      - eval_time: 15m
        alertname: SharedCacheDown
        exp_alerts: []
      - eval_time: 15m
        alertname: NodeClosed
        exp_alerts: []
      - eval_time: 15m
        alertname: ConfigNotApplied
        exp_alerts: []
      - eval_time: 15m
        alertname: ConfigRefused
        exp_alerts: []
      - eval_time: 15m
        alertname: OverAdmission
        exp_alerts: []
      - eval_time: 15m
        alertname: ShareWithheld
        exp_alerts: []
      - eval_time: 15m
        alertname: QuotaUnaccounted
        exp_alerts: []
      - eval_time: 15m
        alertname: LogLinesDropped
        exp_alerts: []
      - eval_time: 15m
        alertname: StrangerRefused
        exp_alerts: []
  - name: all is well
    interval: 30s
    input_series:
      - {series: 'api_proxy_control_config_revision', values: '2x60'}
      - {series: 'api_proxy_control_node_config_revision{node="a"}', values: '2x60'}
      - {series: 'api_proxy_control_node_state{node="a", state="live"}', values: '1x60'}
      - {series: 'api_proxy_rate_limited_total{provider="zerion", limit="caller", instance="a"}', values: '0x60'}
      - {series: 'api_proxy_requests_error_total{provider="zerion", error_type="upstream_4xx", instance="a"}', values: '0x60'}
      - {series: 'api_proxy_requests_error_total{provider="zerion", error_type="unauthorized", instance="a"}', values: '0x60'}
      - {series: 'api_proxy_key_state{provider="alchemy", account="main", key="a", state="rejected"}', values: '0x60'}
      - {series: 'api_proxy_quota_limit{provider="alchemy", account="main", window="month"}', values: '1000x60'}
      - {series: 'api_proxy_quota_used{provider="alchemy", account="main", window="month"}', values: '0x60'}
      - {series: 'api_proxy_quota_unaccounted{provider="alchemy", account="main", window="month"}', values: '0x60'}
      - {series: 'api_proxy_quota_foreign{provider="alchemy", account="main", window="month"}', values: '0x60'}
      - {series: 'api_proxy_quota_spent{provider="alchemy", account="main", window="month"}', values: '0x60'}
      - {series: 'api_proxy_quota_resets_in_seconds{provider="alchemy", account="main", window="month"}', values: '1000000x60'}
      - {series: 'api_proxy_quota_forecast_seconds{provider="alchemy", account="main", window="month"}', values: '0x60'}
      - {series: 'up{job="api-proxy", instance="a"}', values: '1x60'}
      - {series: 'api_proxy_requests_failure_total{provider="zerion", instance="a"}', values: '0x60'}
      - {series: 'api_proxy_requests_total{provider="zerion", method="GET", instance="a"}', values: '0x60'}
      - {series: 'api_proxy_latency_avg_ms{provider="zerion", instance="a"}', values: '0x60'}
      - {series: 'api_proxy_circuit_breaker_state{provider="zerion", state="open", instance="a"}', values: '0x60'}
      - {series: 'api_proxy_provider_health{provider="zerion", instance="a"}', values: '1x60'}
      - {series: 'api_proxy_degraded_responses_total{provider="zerion", reason="circuit_breaker", instance="a"}', values: '0x60'}
      - {series: 'api_proxy_chain_failover{provider="alchemy", upstream="alchemy", instance="a"}', values: '0x60'}
      - {series: 'api_proxy_requests_error_total{provider="zerion", error_type="credential_missing", instance="a"}', values: '0x60'}
      - {series: 'api_proxy_requests_error_total{provider="zerion", error_type="overload", instance="a"}', values: '0x60'}
      - {series: 'api_proxy_nats_connected{instance="a"}', values: '1x60'}
      - {series: 'api_proxy_shared_cache_up{instance="a"}', values: '1x60'}
      - {series: 'api_proxy_redis_connected{instance="a"}', values: '1x60'}
      - {series: 'api_proxy_coordination_mode{mode="leased", instance="a"}', values: '1x60'}
      - {series: 'api_proxy_coordination_mode{mode="holding", instance="a"}', values: '0x60'}
      - {series: 'api_proxy_coordination_mode{mode="closed", instance="a"}', values: '0x60'}
      - {series: 'api_proxy_coordination_mode{mode="standalone", instance="a"}', values: '0x60'}
      - {series: 'api_proxy_config_refused_total{instance="a"}', values: '0x60'}
      - {series: 'api_proxy_log_dropped_total{instance="a"}', values: '0x60'}
      - {series: 'up{job="api-proxy", instance="b"}', values: '1x60'}
      - {series: 'api_proxy_requests_failure_total{provider="zerion", instance="b"}', values: '0x60'}
      - {series: 'api_proxy_requests_total{provider="zerion", method="GET", instance="b"}', values: '0x60'}
      - {series: 'api_proxy_latency_avg_ms{provider="zerion", instance="b"}', values: '0x60'}
      - {series: 'api_proxy_circuit_breaker_state{provider="zerion", state="open", instance="b"}', values: '0x60'}
      - {series: 'api_proxy_degraded_responses_total{provider="zerion", reason="circuit_breaker", instance="b"}', values: '0x60'}
      - {series: 'api_proxy_chain_failover{provider="alchemy", upstream="alchemy", instance="b"}', values: '0x60'}
      - {series: 'api_proxy_requests_error_total{provider="zerion", error_type="credential_missing", instance="b"}', values: '0x60'}
      - {series: 'api_proxy_requests_error_total{provider="zerion", error_type="overload", instance="b"}', values: '0x60'}
      - {series: 'api_proxy_nats_connected{instance="b"}', values: '1x60'}
      - {series: 'api_proxy_shared_cache_up{instance="b"}', values: '1x60'}
      - {series: 'api_proxy_redis_connected{instance="b"}', values: '1x60'}
      - {series: 'api_proxy_coordination_mode{mode="leased", instance="b"}', values: '1x60'}
      - {series: 'api_proxy_coordination_mode{mode="holding", instance="b"}', values: '0x60'}
      - {series: 'api_proxy_coordination_mode{mode="closed", instance="b"}', values: '0x60'}
      - {series: 'api_proxy_coordination_mode{mode="standalone", instance="b"}', values: '0x60'}
      - {series: 'api_proxy_config_refused_total{instance="b"}', values: '0x60'}
      - {series: 'api_proxy_log_dropped_total{instance="b"}', values: '0x60'}
      - {series: 'up{job="control-plane", instance="c"}', values: '1x60'}
      - {series: 'api_proxy_control_leader{job="control-plane", instance="c"}', values: '1x60'}
      - {series: 'api_proxy_control_store_writable{job="control-plane", instance="c"}', values: '1x60'}
      - {series: 'api_proxy_control_stores{job="control-plane", instance="c", state="away"}', values: '0x60'}
      - {series: 'api_proxy_control_nodes{state="live"}', values: '2x60'}
      - {series: 'api_proxy_control_nodes{state="suspect"}', values: '0x60'}
      - {series: 'api_proxy_control_nodes{state="gone"}', values: '0x60'}
      - {series: 'api_proxy_control_config_pending_nodes', values: '0x60'}
      - {series: 'api_proxy_control_limit_utilisation{limit="zerion"}', values: '0x60'}
      - {series: 'api_proxy_quota_utilisation{provider="zerion", account="default", window="second"}', values: '0x60'}
      - {series: 'api_proxy_control_limit_overshoot_bound{limit="zerion"}', values: '0x60'}
      - {series: 'api_proxy_control_withheld_ratio{node="a"}', values: '0x60'}
      - {series: 'api_proxy_control_nats_refused_total{instance="c", reason="login"}', values: '0x60'}
      - {series: 'api_proxy_control_events_total{instance="c", event="store_damaged"}', values: '0x60'}
      - {series: 'process_start_time_seconds{job="control-plane", instance="c"}', values: '0x60'}
      - {series: 'api_proxy_control_reports_refused_total{instance="c", reason="duplicate_id"}', values: '0x60'}
    alert_rule_test:
      - eval_time: 15m
        alertname: HighErrorRate
        exp_alerts: []
      - eval_time: 15m
        alertname: StoreDamaged
        exp_alerts: []
      - eval_time: 15m
        alertname: HighLatency
        exp_alerts: []
      - eval_time: 15m
        alertname: CircuitBreakerOpen
        exp_alerts: []
      - eval_time: 15m
        alertname: UpstreamReplaced
        exp_alerts: []
      - eval_time: 15m
        alertname: DegradedAnswers
        exp_alerts: []
      - eval_time: 15m
        alertname: LimitSaturated
        exp_alerts: []
      - eval_time: 15m
        alertname: BudgetSpent
        exp_alerts: []
      - eval_time: 15m
        alertname: RequestsRejected
        exp_alerts: []
      - eval_time: 15m
        alertname: CallersRefused
        exp_alerts: []
      - eval_time: 15m
        alertname: KeyOut
        exp_alerts: []
      - eval_time: 15m
        alertname: QuotaForecast
        exp_alerts: []
      - eval_time: 15m
        alertname: QuotaSpent
        exp_alerts: []
      - eval_time: 15m
        alertname: ForeignUse
        exp_alerts: []
      - eval_time: 15m
        alertname: CredentialMissing
        exp_alerts: []
      - eval_time: 15m
        alertname: Overload
        exp_alerts: []
      - eval_time: 15m
        alertname: NodeLost
        exp_alerts: []
      - eval_time: 15m
        alertname: ControlPlaneLost
        exp_alerts: []
      - eval_time: 15m
        alertname: ControllerLost
        exp_alerts: []
      - eval_time: 15m
        alertname: NoQuorum
        exp_alerts: []
      - eval_time: 15m
        alertname: NATSLost
        exp_alerts: []
      - eval_time: 15m
        alertname: RedisDown
        exp_alerts: []
      - eval_time: 15m
        alertname: SharedCacheDown
        exp_alerts: []
      - eval_time: 15m
        alertname: NodeClosed
        exp_alerts: []
      - eval_time: 15m
        alertname: ConfigNotApplied
        exp_alerts: []
      - eval_time: 15m
        alertname: ConfigRefused
        exp_alerts: []
      - eval_time: 15m
        alertname: OverAdmission
        exp_alerts: []
      - eval_time: 15m
        alertname: ShareWithheld
        exp_alerts: []
      - eval_time: 15m
        alertname: QuotaUnaccounted
        exp_alerts: []
      - eval_time: 15m
        alertname: LogLinesDropped
        exp_alerts: []
      - eval_time: 15m
        alertname: StrangerRefused
        exp_alerts: []
  - name: the control plane's target disappears, as a pod's does; the nodes hold on
    interval: 30s
    input_series:
      - {series: 'up{job="api-proxy", instance="a"}', values: '1x60'}
      - {series: 'api_proxy_coordination_mode{mode="standalone", instance="a"}', values: '0x60'}
      - {series: 'up{job="control-plane", instance="c"}', values: '1x9 stale'}
      - {series: 'api_proxy_control_leader{job="control-plane", instance="c"}', values: '1x9 stale'}
    alert_rule_test:
      - eval_time: 4m30s
        alertname: ControlPlaneLost
        exp_alerts: []
      - eval_time: 7m
        alertname: ControlPlaneLost
        exp_alerts:
          - exp_labels: {severity: critical, job: control-plane}
            exp_annotations: {runbook: monitoring/runbooks/ControlPlaneLost.md, summary: "The control plane has no leader: nodes keep serving, but limits and configuration cannot change"}
  - name: a control plane that answers and says nothing of a leader
    interval: 30s
    input_series:
      - {series: 'up{job="control-plane", instance="c"}', values: '1x60'}
    alert_rule_test:
      - eval_time: 5m
        alertname: ControlPlaneLost
        exp_alerts:
          - exp_labels: {severity: critical, job: control-plane}
            exp_annotations: {runbook: monitoring/runbooks/ControlPlaneLost.md, summary: "The control plane has no leader: nodes keep serving, but limits and configuration cannot change"}
  - name: nodes that are each on their own need no control plane
    interval: 30s
    input_series:
      - {series: 'up{job="api-proxy", instance="a"}', values: '1x60'}
      - {series: 'api_proxy_coordination_mode{mode="standalone", instance="a"}', values: '1x60'}
      - {series: 'api_proxy_coordination_mode{mode="standalone", instance="b"}', values: '1x60'}
    alert_rule_test:
      - eval_time: 5m
        alertname: ControlPlaneLost
        exp_alerts: []
  - name: all nodes disappear, the control plane does not
    interval: 30s
    input_series:
      - {series: 'up{job="api-proxy", instance="a"}', values: '1x9 stale'}
      - {series: 'up{job="control-plane", instance="c"}', values: '1x60'}
    alert_rule_test:
      - eval_time: 4m30s
        alertname: NodeLost
        exp_alerts: []
      - eval_time: 7m
        alertname: NodeLost
        exp_alerts:
          - exp_labels: {severity: critical, job: api-proxy}
            exp_annotations: {runbook: monitoring/runbooks/NodeLost.md, summary: "A node is down or unreachable (no scrape targets)"}
  - name: the shared cache does not answer, in Redis and in NATS
    interval: 30s
    input_series:
      - {series: 'api_proxy_shared_cache_up{job="api-proxy", instance="a"}', values: '0x10'}
      - {series: 'api_proxy_redis_connected{job="api-proxy", instance="a"}', values: '0x10'}
      - {series: 'api_proxy_shared_cache_up{job="api-proxy", instance="b"}', values: '0x10'}
      - {series: 'api_proxy_shared_cache_up{job="api-proxy", instance="c"}', values: '1x10'}
    alert_rule_test:
      - eval_time: 2m
        alertname: RedisDown
        exp_alerts:
          - exp_labels: {severity: warning, job: api-proxy, instance: a}
            exp_annotations: {runbook: monitoring/runbooks/RedisDown.md, summary: "a cannot reach Redis and is using only its local cache"}
      - eval_time: 2m
        alertname: SharedCacheDown
        exp_alerts:
          - exp_labels: {severity: warning, job: api-proxy, instance: b}
            exp_annotations: {runbook: monitoring/runbooks/SharedCacheDown.md, summary: "b cannot reach the shared cache and is using only its local cache"}
  - name: one of three controllers is lost, and its store with it
    interval: 30s
    input_series:
      - {series: 'up{job="control-plane", instance="a"}', values: '1x4 0x30'}
      - {series: 'up{job="control-plane", instance="b"}', values: '1x60'}
      - {series: 'up{job="control-plane", instance="c"}', values: '1x60'}
      - {series: 'api_proxy_control_leader{job="control-plane", instance="a"}', values: '1x4 stale'}
      - {series: 'api_proxy_control_leader{job="control-plane", instance="b"}', values: '0x4 1x60'}
      - {series: 'api_proxy_control_leader{job="control-plane", instance="c"}', values: '0x60'}
      - {series: 'api_proxy_control_store_writable{job="control-plane", instance="b"}', values: '1x60'}
      - {series: 'api_proxy_control_store_writable{job="control-plane", instance="c"}', values: '0x60'}
      - {series: 'api_proxy_control_stores{job="control-plane", instance="b", state="away"}', values: '0x8 1x60'}
    alert_rule_test:
      - eval_time: 2m
        alertname: ControllerLost
        exp_alerts: []
      - eval_time: 10m
        alertname: ControllerLost
        exp_alerts:
          - exp_labels: {severity: warning, job: control-plane, instance: a}
            exp_annotations: {runbook: monitoring/runbooks/ControllerLost.md, summary: "a is down or unreachable; the cluster still has a leader"}
          - exp_labels: {severity: warning, state: away}
            exp_annotations: {runbook: monitoring/runbooks/ControllerLost.md, summary: "A NATS server is down or unreachable; the cluster still has a leader"}
      - eval_time: 10m
        alertname: ControlPlaneLost
        exp_alerts: []
      - eval_time: 10m
        alertname: NoQuorum
        exp_alerts: []
  - name: two of three controllers are lost, and the third one has no majority
    interval: 30s
    input_series:
      - {series: 'up{job="control-plane", instance="a"}', values: '0x60'}
      - {series: 'up{job="control-plane", instance="b"}', values: '0x60'}
      - {series: 'up{job="control-plane", instance="c"}', values: '1x60'}
      - {series: 'api_proxy_control_leader{job="control-plane", instance="c"}', values: '1x60'}
      - {series: 'api_proxy_control_store_writable{job="control-plane", instance="c"}', values: '0x60'}
    alert_rule_test:
      - eval_time: 5m
        alertname: NoQuorum
        exp_alerts:
          - exp_labels: {severity: critical, job: control-plane}
            exp_annotations: {runbook: monitoring/runbooks/NoQuorum.md, summary: "The control plane's store is not writable; nodes keep serving with their current rate limit shares and configuration"}
      - eval_time: 5m
        alertname: ControlPlaneLost
        exp_alerts: []
