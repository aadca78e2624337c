# Generated from monitoring/alerts.yml, because Kustomize reads no file outside this folder:
#   make docs
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: api-proxy
  namespace: api-proxy
spec:
  groups:
    # What callers notice. A small plan may see one request in several minutes, so the part of a rule
    # after "or" looks further back. It needs several requests, because a single error is no incident.
    - name: api_proxy_alerts
      interval: 30s
      rules:
        # The refusals of per_user count neither as failures nor as requests. Their series may be absent.
        - alert: HighErrorRate
          expr: |
            (sum by (provider) (rate(api_proxy_requests_failure_total[5m]))
                - (sum by (provider) (rate(api_proxy_rate_limited_total{limit="per_user"}[5m]))
                  or 0 * sum by (provider) (rate(api_proxy_requests_failure_total[5m]))))
              / (sum by (provider) (rate(api_proxy_requests_total[5m]))
                - (sum by (provider) (rate(api_proxy_rate_limited_total{limit="per_user"}[5m]))
                  or 0 * sum by (provider) (rate(api_proxy_requests_total[5m])))) > 0.1
            or ((sum by (provider) (increase(api_proxy_requests_failure_total[20m]))
                - (sum by (provider) (increase(api_proxy_rate_limited_total{limit="per_user"}[20m]))
                  or 0 * sum by (provider) (increase(api_proxy_requests_failure_total[20m])))) > 2.5)
              / ((sum by (provider) (increase(api_proxy_requests_total[20m]))
                - (sum by (provider) (increase(api_proxy_rate_limited_total{limit="per_user"}[20m]))
                  or 0 * sum by (provider) (increase(api_proxy_requests_total[20m])))) < 200) > 0.1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "{{ $value | humanizePercentage }} of requests to {{ $labels.provider }} are failing"
            runbook: monitoring/runbooks/HighErrorRate.md
        # A request stays in the mean for a minute, so three slow ones make six samples.
        - alert: HighLatency
          expr: |
            api_proxy_latency_avg_ms > 1000
            or min_over_time((api_proxy_latency_avg_ms > 0)[20m:30s]) > 1000
              and on (provider) sum by (provider) (count_over_time((api_proxy_latency_avg_ms > 1000)[20m:30s])) > 5
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "Average latency for {{ $labels.provider }} is {{ $value | humanize }} ms on {{ $labels.instance }}"
            runbook: monitoring/runbooks/HighLatency.md
        - alert: CircuitBreakerOpen
          expr: |
            max by (provider) (api_proxy_circuit_breaker_state{state="open"}) == 1
            or min by (provider) (api_proxy_provider_health) == 0
            or max by (provider) (max_over_time(api_proxy_circuit_breaker_state{state="open"}[10m])) == 1
              and max by (provider) (max_over_time(api_proxy_circuit_breaker_state{state="closed"}[10m])) == 0
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: "The circuit breaker for {{ $labels.provider }} is open"
            runbook: monitoring/runbooks/CircuitBreakerOpen.md
        - alert: UpstreamReplaced
          expr: max by (provider) (api_proxy_chain_failover) == 1
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: "An upstream of {{ $labels.provider }} has failed or is behind, and another one serves"
            runbook: monitoring/runbooks/UpstreamReplaced.md
        - alert: DegradedAnswers
          expr: sum by (provider, reason) (rate(api_proxy_degraded_responses_total[5m])) > 0
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: "Cached responses are being served as a fallback for {{ $labels.provider }} ({{ $labels.reason }})"
            runbook: monitoring/runbooks/DegradedAnswers.md
        # A scrape sees one moment of a plan's window, so several are averaged.
        - alert: LimitSaturated
          expr: |
            max by (limit) (api_proxy_control_limit_utilisation) > 0.9
            or max by (limit) (label_join(avg_over_time(api_proxy_quota_utilisation[3m]), "limit", "/", "provider", "account", "window")) > 0.9
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "Rate limit {{ $labels.limit }} is at {{ $value | humanizePercentage }} of capacity"
            runbook: monitoring/runbooks/LimitSaturated.md
        # A day and longer: shorter windows are used up and given anew all the time.
        - alert: QuotaForecast
          expr: |
            max by (provider, account, window) (api_proxy_quota_forecast_seconds) > 0
              and max by (provider, account, window) (api_proxy_quota_resets_in_seconds) > 7200
          for: 30m
          labels: {severity: warning}
          annotations:
            summary: "The quota of {{ $labels.provider }}/{{ $labels.account }} ({{ $labels.window }}) will run out in {{ $value | humanizeDuration }}, before it resets"
            runbook: monitoring/runbooks/QuotaForecast.md
        - alert: QuotaSpent
          expr: |
            max by (provider, account, window) (api_proxy_quota_spent) == 1
              and max by (provider, account, window) (api_proxy_quota_resets_in_seconds) > 600
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: "The quota of {{ $labels.provider }}/{{ $labels.account }} ({{ $labels.window }}) is exhausted"
            runbook: monitoring/runbooks/QuotaSpent.md
        # Not by caller: nodes may hide those labels, and the page names the caller.
        - alert: BudgetSpent
          expr: |
            sum by (provider) (rate(api_proxy_rate_limited_total{limit="caller"}[5m])) > 0
            or sum by (provider) (increase(api_proxy_rate_limited_total{limit="caller"}[10m])) > 0
              and sum by (provider) (increase(api_proxy_rate_limited_total{limit="caller"}[10m] offset 10m)) > 0
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: "A caller has reached its budget for {{ $labels.provider }} and is being rate limited"
            runbook: monitoring/runbooks/BudgetSpent.md
        - alert: RequestsRejected
          expr: |
            sum by (provider) (rate(api_proxy_requests_error_total{error_type="upstream_4xx"}[5m]))
              / sum by (provider) (rate(api_proxy_requests_total[5m])) >= 0.5
            or (sum by (provider) (increase(api_proxy_requests_error_total{error_type="upstream_4xx"}[20m])) > 2.5)
              / (sum by (provider) (increase(api_proxy_requests_total[20m])) < 200) >= 0.5
          for: 5m
          labels: {severity: critical}
          annotations:
            summary: "{{ $labels.provider }} is rejecting {{ $value | humanizePercentage }} of requests with a 4xx status"
            runbook: monitoring/runbooks/RequestsRejected.md
        - alert: CallersRefused
          expr: |
            sum by (provider, error_type) (rate(api_proxy_requests_error_total{error_type=~"unauthorized|forbidden"}[5m])) > 0.1
            or (sum by (provider, error_type) (increase(api_proxy_requests_error_total{error_type=~"unauthorized|forbidden"}[20m])) > 2.5)
              / on (provider) group_left () (sum by (provider) (increase(api_proxy_requests_total[20m])) < 200) >= 0.5
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: "The proxy is denying requests to {{ $labels.provider }} ({{ $labels.error_type }})"
            runbook: monitoring/runbooks/CallersRefused.md
        - alert: KeyOut
          expr: max by (provider, account, key) (api_proxy_key_state{state="rejected"}) > 0
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: "{{ $labels.provider }} has rejected API key {{ $labels.key }} of account {{ $labels.account }}"
            runbook: monitoring/runbooks/KeyOut.md
        - alert: ForeignUse
          expr: max by (provider, account, window) (api_proxy_quota_foreign / api_proxy_quota_limit) > 0.1
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: "{{ $value | humanizePercentage }} of the quota of {{ $labels.provider }}/{{ $labels.account }} ({{ $labels.window }}) was used outside this proxy"
            runbook: monitoring/runbooks/ForeignUse.md
        - alert: CredentialMissing
          expr: sum by (provider, instance) (rate(api_proxy_requests_error_total{error_type="credential_missing"}[5m])) > 0
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: "{{ $labels.instance }} has no usable API key for {{ $labels.provider }} and is returning 503"
            runbook: monitoring/runbooks/CredentialMissing.md
        - alert: Overload
          expr: sum by (instance) (rate(api_proxy_requests_error_total{error_type="overload"}[5m])) > 0
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: "{{ $labels.instance }} is overloaded and is shedding requests"
            runbook: monitoring/runbooks/Overload.md

    # What goes wrong between the parts.
    - name: api_proxy_cluster
      interval: 30s
      rules:
        - alert: NodeLost
          # absent: targets that are found by their name or pod are gone with it.
          expr: |
            up{job="api-proxy"} == 0
              or max by (node, state) (api_proxy_control_node_state{state=~"suspect|gone"}) > 0
              or absent(up{job="api-proxy"})
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: 'A node is down or unreachable ({{ or $labels.instance $labels.node "no scrape targets" }})'
            runbook: monitoring/runbooks/NodeLost.md

        - alert: ShareWithheld
          expr: max by (node) (api_proxy_control_withheld_ratio) > 0
          for: 1m
          labels: {severity: warning}
          annotations:
            summary: 'Unresponsive node {{ $labels.node }} still holds {{ $value | humanizePercentage }} of a rate limit. If it is no longer running: apiproxy nodes forget {{ $labels.node }}'
            runbook: monitoring/runbooks/ShareWithheld.md
        # Each crash leaves a few units unaccounted, which is not worth an alert.
        - alert: QuotaUnaccounted
          expr: |
            max by (provider, account, window) (api_proxy_quota_unaccounted > 0.01 * api_proxy_quota_limit
              and api_proxy_quota_resets_in_seconds > 900)
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: 'Quota usage of {{ $labels.provider }}/{{ $labels.account }} ({{ $labels.window }}) may be undercounted by up to {{ $value | humanize }} units because nodes were lost'
            runbook: monitoring/runbooks/QuotaUnaccounted.md
        - alert: ControlPlaneLost
          # absent: see above; nodes that are all on their own need no control plane.
          expr: |
            (up{job="control-plane"} == 0 unless on () api_proxy_control_leader == 1)
              or max by (job) (api_proxy_control_leader) == 0
              or absent(api_proxy_control_leader{job="control-plane"})
                unless on (job) up{job="control-plane"} == 0
                unless on () min(api_proxy_coordination_mode{mode="standalone"}) == 1
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: "The control plane has no leader: nodes keep serving, but limits and configuration cannot change"
            runbook: monitoring/runbooks/ControlPlaneLost.md
        # Stores: a target that is found by its name or pod is gone with the controller.
        - alert: ControllerLost
          expr: |
            (up{job="control-plane"} == 0 and on () api_proxy_control_leader == 1)
              or max by (state) (api_proxy_control_stores{state="away"}) > 0
          for: 1m
          labels: {severity: warning}
          annotations:
            summary: '{{ with $labels.instance }}{{ . }}{{ else }}A NATS server{{ end }} is down or unreachable; the cluster still has a leader'
            runbook: monitoring/runbooks/ControllerLost.md
        - alert: NoQuorum
          expr: max by (job) (api_proxy_control_store_writable) == 0
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: "The control plane's store is not writable; nodes keep serving with their current rate limit shares and configuration"
            runbook: monitoring/runbooks/NoQuorum.md
        - alert: NATSLost
          expr: api_proxy_nats_connected == 0 unless on (instance) api_proxy_coordination_mode{mode="standalone"} == 1
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: "{{ $labels.instance }} has no connection to NATS"
            runbook: monitoring/runbooks/NATSLost.md
        - alert: RedisDown
          expr: api_proxy_redis_connected == 0
          for: 1m
          labels: {severity: warning}
          annotations:
            summary: "{{ $labels.instance }} cannot reach Redis and is using only its local cache"
            runbook: monitoring/runbooks/RedisDown.md
        - alert: SharedCacheDown
          expr: api_proxy_shared_cache_up == 0 unless on (instance) api_proxy_redis_connected
          for: 1m
          labels: {severity: warning}
          annotations:
            summary: "{{ $labels.instance }} cannot reach the shared cache and is using only its local cache"
            runbook: monitoring/runbooks/SharedCacheDown.md
        - alert: NodeClosed
          expr: api_proxy_coordination_mode{mode="closed"} == 1
          for: 30s
          labels: {severity: critical}
          annotations:
            summary: "{{ $labels.instance }} has no rate limit lease and is refusing requests"
            runbook: monitoring/runbooks/NodeClosed.md
        - alert: ConfigNotApplied
          expr: |
            max by (node) (api_proxy_control_node_config_revision) - scalar(max(api_proxy_control_config_revision)) != 0
              and on (node) api_proxy_control_node_state{state="live"}
          for: 1m
          labels: {severity: warning}
          annotations:
            summary: "{{ $labels.node }} has not applied the latest configuration"
            runbook: monitoring/runbooks/ConfigNotApplied.md
        - alert: ConfigRefused
          expr: increase(api_proxy_config_refused_total[10m]) > 0
          labels: {severity: warning}
          annotations:
            summary: "{{ $labels.instance }} rejected a configuration update"
            runbook: monitoring/runbooks/ConfigRefused.md
        - alert: OverAdmission
          expr: max by (limit) (api_proxy_control_limit_overshoot_bound) > 0
          for: 30s # a limit that is lowered while a node is silent for a moment is no news
          labels: {severity: warning}
          annotations:
            summary: "Rate limit {{ $labels.limit }} may be exceeded by up to {{ $value | humanize }} requests"
            runbook: monitoring/runbooks/OverAdmission.md
        - alert: LogLinesDropped
          expr: increase(api_proxy_log_dropped_total[5m]) > 0
          labels: {severity: warning}
          annotations:
            summary: "{{ $labels.instance }} dropped {{ $value | humanize }} log lines"
            runbook: monitoring/runbooks/LogLinesDropped.md
        - alert: StrangerRefused
          expr: |
            sum by (instance, reason) (increase(api_proxy_control_nats_refused_total[5m])) > 0
              or sum by (instance, reason) (increase(api_proxy_control_reports_refused_total[5m])) > 0
          labels: {severity: warning}
          annotations:
            summary: "The control plane refused a NATS client ({{ $labels.reason }})"
            runbook: monitoring/runbooks/StrangerRefused.md
        # An entry that is found at the start is counted before the first scrape.
        - alert: StoreDamaged
          expr: |
            increase(api_proxy_control_events_total{event="store_damaged"}[15m]) > 0
              or (api_proxy_control_events_total{event="store_damaged"} > 0
                and on (instance) time() - process_start_time_seconds{job="control-plane"} < 900)
          labels: {severity: warning}
          annotations:
            summary: "{{ $labels.instance }} found a corrupt or invalid entry in the store"
            runbook: monitoring/runbooks/StoreDamaged.md
