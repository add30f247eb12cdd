# Alert rules for Troupe. Scrape each cluster, and each shard, as a job of its own, with a name that contains "troupe".
groups:
  - name: troupe
    rules:
      - alert: TroupeUnavailable
        expr: max by (namespace, job) (up{job=~".*troupe.*"}) unless max by (namespace, job) (troupe_has_leader) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node of {{ $labels.job }} has a leader."
      # One node that starts or has no leader is not ready, so clients use the others.
      - alert: TroupeWritesFailing
        expr: |
          max by (namespace, job, reason) (troupe_writes_failing{reason!~"not_serving|no_leader"}) == 1
          or min by (namespace, job, reason) (troupe_writes_failing{reason="not_serving"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Writes to {{ $labels.job }} fail: {{ $labels.reason }}. troupe-admin status has the details."
      # Finds failures that come and go between two scrapes, and clients that stay with a node that is not ready.
      - alert: TroupeCommandsFailing
        expr: sum by (namespace, job, code) (rate(troupe_errors_total{code=~"OOM|NOSPACE|TIMEOUT|CLUSTERDOWN"}[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Clients of {{ $labels.job }} keep getting {{ $labels.code }} errors."
      - alert: TroupeNodeDown
        expr: up{job=~".*troupe.*"} == 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is down."
      - alert: TroupeNodeNotReady
        expr: troupe_ready == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not ready. Its /readyz gives the reason."
      # Also finds a member that has disappeared from service discovery without TROUPE REMOVE.
      - alert: TroupeMemberUnreachable
        expr: min by (namespace, job, node) (troupe_peer_up) == 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "Some nodes cannot reach the member {{ $labels.node }}."
      - alert: TroupeNoFaultTolerance
        expr: |
          max by (namespace, job) (
            sum without (node) (troupe_is_voter * troupe_peer_up) - 1 - sum without (node) (troupe_is_voter) / 2
          ) <= 0
          and max by (namespace, job) (count without (node) (troupe_is_voter)) > 1
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} cannot tolerate the failure of another voter."
      - alert: TroupeFrequentElections
        expr: max by (namespace, job) (changes(troupe_term[15m])) > 7
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} had {{ $value }} elections in 15 minutes."
      - alert: TroupeMemberLagging
        expr: max by (namespace, job, node) (troupe_condition{condition!~"online|halted|unreachable"})
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The member {{ $labels.node }} is stalled or far behind."
      - alert: TroupeMemberHalted
        expr: max by (namespace, job, node) (troupe_condition{condition="halted"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The member {{ $labels.node }} is halted: restart it with more memory."
      # A node that disagrees with a majority exits, so the metric may be visible only briefly.
      - alert: TroupeChecksumMismatch
        expr: max by (namespace, job) (max_over_time(troupe_checksum_mismatch[15m])) == 1
        labels: {severity: critical}
        annotations:
          summary: "The data of the nodes of {{ $labels.job }} differs."
      - alert: TroupeSlowDisk
        expr: histogram_quantile(0.99, rate(troupe_log_sync_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Over 1% of the log syncs of {{ $labels.instance }} take longer than 250 ms."
      - alert: TroupeDiskAlmostFull
        expr: troupe_disk_available_bytes / troupe_disk_total_bytes < 0.15
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of its disk left, and stops storing writes when it is full."
      - alert: TroupeMemoryAlmostFull
        expr: max by (namespace, job) (troupe_data_memory_bytes / (troupe_data_memory_limit_bytes > 0)) > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} uses {{ $value | humanizePercentage }} of maxmemory. Above it, writes are rejected."
      # Expects a daily backup. The metric is 0 until the first, and a node that lags may have an older time.
      - alert: TroupeBackupTooOld
        expr: time() - max by (namespace, job) (troupe_last_backup_timestamp_seconds) > 25 * 3600
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has not been backed up in the last 26 hours."
      - alert: TroupeClockSkew
        expr: abs(troupe_clock_skew_seconds) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is off by {{ $value | humanizeDuration }}."
      - alert: TroupeCertificateExpiring
        expr: troupe_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires within 14 days."
      - alert: TroupeReloadFailed
        expr: troupe_credentials_reload_successful == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has rejected new certificates or a new password, and would fail to restart."
      # Also finds a lost shard that has disappeared from service discovery without CLUSTER FORGET.
      - alert: TroupeShardUnreachable
        expr: min by (namespace, shard) (max by (namespace, job, shard) (troupe_shard_up)) == 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "Some shards hear from no leader of the shard {{ $labels.shard }}."
      - alert: TroupeSlotsUnassigned
        expr: max by (namespace, job) (troupe_shard_unassigned_slots) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} knows no owner for {{ $value }} slots."
      # A rebalancing pauses one slot after the other, but also completes moves.
      - alert: TroupeSlotMoveStuck
        expr: |
          max by (namespace, job) (
            sum without (phase) (troupe_shard_outgoing_move{phase=~"frozen|released"}) == 1
            and changes(troupe_shard_moves_completed_total[2m]) == 0
          )
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A slot that leaves {{ $labels.job }} serves no client. troupe-admin status names its target."
