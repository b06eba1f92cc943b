# Alerting rules for Prometheus. docs/operations/on-call.md says what to do about each.
groups:
  - name: sessions
    rules:
      - alert: SessionStoreUnreachable
        # A cluster's node that is starting has its own alert.
        expr: session_store_reachable == 0 unless session_cluster_ready == 0
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} cannot read sessions"}

      - alert: SessionStoreErrors
        # Here and below, the second line catches what happened before a server's first scrape.
        expr: >
          increase(session_store_errors_total{kind!="uncertain"}[5m]) > 0
          or session_store_errors_total{kind!="uncertain"} > 0 unless last_over_time(session_store_errors_total[1h] offset 5m)
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.call }} failed on {{ $labels.instance }}: {{ $labels.kind }}"}

      - alert: SessionStoreNearlyFull
        expr: session_store_fullness > 0.7
        labels: {severity: warning}
        annotations: {summary: "The session store is {{ $value | humanizePercentage }} full"}

      - alert: SessionsUnknown
        expr: >
          sum by (job) (increase(session_events_total{event="unknown_token"}[5m])) > 100
          unless sum by (job) (rate(session_events_total{event="unknown_token"}[5m]))
          < 5 * sum by (job) (rate(session_events_total{event="unknown_token"}[1h] offset 5m))
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.job }} gets far more unknown cookies or tokens than usual"}

      - alert: SessionTheftSuspected
        expr: >
          increase(session_events_total{event=~"reuse_suspected|unproven"}[1h]) > 0
          or session_events_total{event=~"reuse_suspected|unproven"} > 0 unless last_over_time(session_events_total[1h] offset 1h)
        labels: {severity: warning}
        annotations: {summary: "A session on {{ $labels.instance }} may be stolen: {{ $labels.event }}"}

      - alert: SessionNodeNotReady
        expr: session_cluster_ready == 0
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} has not joined its cluster"}

      - alert: SessionNodeLost
        expr: session_cluster_member_up == 0
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has lost the node {{ $labels.node }}"}

      - alert: SessionLinkMissing
        expr: session_cluster_member_stalled == 1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} receives no changes directly from the node {{ $labels.node }}"}

      - alert: SessionNodeIsolated
        expr: session_cluster_isolated == 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} may serve sessions that have ended"}

      - alert: SessionClockWrong
        expr: session_cluster_clock_jump_seconds > 0 or increase(session_cluster_refused_total{reason="clock"}[3m]) > 0
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "The clock of {{ $labels.instance }} disagrees with another node's"}

      - alert: SessionForeignNode
        expr: increase(session_cluster_refused_total{reason="handshake"}[3m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} keeps refusing a node that has a valid certificate"}

      - alert: SessionCertificateExpiring
        expr: session_cluster_certificate_expires_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations: {summary: "The certificate of {{ $labels.instance }} expires within two weeks"}
