# Alerts for `althing serve`, scraped as the job "althing". The gauges are described in docs/reference/metrics.md.
groups:
  - name: althing
    rules:
      # The vote is open for one day, and the model runs until it passes.
      - alert: AlthingStopWaiting
        expr: althing_stop_waiting > 0
        labels: {severity: critical}
        annotations:
          summary: "Members want to stop {{ $labels.subject }}, and need your vote."
          command: "{{ $labels.command }}"
          link: "{{ $labels.link }}"
      - alert: AlthingDown
        expr: up{job="althing"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not responding."
      # Without metrics, no other alert can fire.
      - alert: AlthingMetricsAbsent
        expr: absent(up{job="althing"}) or (up{job="althing"} == 1 unless on (job, instance) althing_authorization_ready)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus gets no metrics from {{ or $labels.instance \"any Althing server\" }}. Check its targets, and the ServiceMonitor's Secrets."
      - alert: AlthingNotReady
        expr: althing_authorization_ready == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} can't follow the group. `althing status` names the cause."
      - alert: AlthingHostSilent
        expr: althing_host_signature_age_seconds > 300
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} may be missing {{ $value | humanizeDuration }} of revocations."
      - alert: AlthingReplicaUnhealthy
        expr: althing_replica_state{state!="ok"} == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is in the state {{ $labels.state }}."
      - alert: AlthingReplicaLag
        expr: althing_replica_lag_entries > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lacks {{ $value }} entries that the host signed."
      - alert: AlthingStatementsWaiting
        expr: althing_outbox_statements > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} signed statements on {{ $labels.instance }} have not entered the ledger."
      - alert: AlthingDecisionDropped
        expr: althing_dropped_decisions > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "A failover dropped a revocation or freeze. Other members may be allowing the subject."
      - alert: AlthingOverrideActive
        expr: althing_override_active == 1
        labels: {severity: warning}
        annotations:
          summary: "An operator's override is in force on {{ $labels.instance }}."
      - alert: AlthingRevokedButStillRunning
        expr: althing_stop_members{outcome="still-running"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.subject }} was revoked or frozen, and still runs or has lost contact at {{ $value }} members. `althing status` names them."
      - alert: AlthingStopNotConfirmed
        expr: althing_stop_members_overdue > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} members with a server have not confirmed that {{ $labels.subject }} has stopped."
      - alert: AlthingStopNeedsSigningAgain
        expr: althing_stops_to_sign_again > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "A stop can't enter the ledger, so other members may allow its subject. `althing status` says what to sign."
      - alert: AlthingGrantExpiresSoon
        expr: althing_grant_end_timestamp_seconds > 0
        labels: {severity: warning}
        annotations:
          summary: "Grant {{ $labels.grant }} of {{ $labels.subject }} ends by {{ $value | humanizeTimestamp }}. `althing status` says how to continue it."
      - alert: AlthingOutage
        expr: althing_outages > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ or $labels.subject \"A client\" }} is down under {{ $labels.instance }} ({{ $labels.cause }}). `althing status` says what to do."
      - alert: AlthingTokenExpiresSoon
        expr: althing_tokens_expiring > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} tokens that are in use at {{ $labels.instance }} expire soon. See `althing token list`."
      - alert: AlthingMailNotSent
        expr: althing_mail_failures > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} can't deliver mail to {{ $value }} addresses. `althing status` says why."
      - alert: AlthingWebhookFailing
        expr: althing_webhook_failing == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The webhook of {{ $labels.instance }} accepts no posts. `althing status` says why."
      - alert: AlthingLeaseLost
        expr: althing_leases_lost > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} enforcement points under {{ $labels.instance }} are lost. See `althing leases`."
      - alert: AlthingWrapperWaiting
        expr: althing_waiting_wrappers > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.subject }} is approved, but its wrapper under {{ $labels.instance }} can't start it. See `althing status`."
      # Shorten these two for certificates that last less than a month.
      - alert: AlthingCertificateExpiresSoon
        expr: althing_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The TLS certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."
      - alert: AlthingCertificateExpires
        expr: althing_tls_certificate_expiry_timestamp_seconds - time() < 2 * 86400
        labels: {severity: critical}
        annotations:
          summary: "Renew the TLS certificate of {{ $labels.instance }} now, or its replicas will hear of no stop."
      - alert: AlthingDiskAlmostFull
        expr: althing_disk_available_bytes < clamp_max(althing_disk_size_bytes / 10, 5 * 2^30)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.directory }} directory of {{ $labels.instance }} has {{ $value | humanize1024 }}B left."
      - alert: AlthingClusterNoQuorum
        expr: althing_cluster_quorum == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} hears from no quorum, so nothing enters the ledger. See `althing cluster status`."
      - alert: AlthingClusterNodeMissing
        expr: althing_cluster_missing_validators > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not hear from {{ $value }} validators."
      - alert: AlthingClusterNoPeers
        expr: althing_cluster_peers == 0 and althing_cluster_missing_validators > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is connected to no other node. Check its network and its peers' addresses."
      - alert: AlthingClusterStuck
        expr: althing_cluster_round > 2 and changes(althing_cluster_height[2m]) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is in round {{ $value }} without a decision. Compare the nodes' clocks."
