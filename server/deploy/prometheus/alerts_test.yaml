# promtool test rules alerts_test.yaml. Each alert is checked once while silent and once while firing.
rule_files: [alerts.yaml]
tests:
  - name: a cluster without a leader is unavailable, but one cut-off node is not
    interval: 1m
    input_series:
      - {series: 'up{job="troupe", instance="a"}', values: 1x30}
      - {series: 'troupe_has_leader{job="troupe", instance="a"}', values: 1x9 0x20}
      - {series: 'troupe_has_leader{job="troupe", instance="b"}', values: 0x30}
    alert_rule_test:
      - {alertname: TroupeUnavailable, eval_time: 9m}
      - alertname: TroupeUnavailable
        eval_time: 12m
        exp_alerts:
          - exp_labels: {job: troupe, severity: critical}
            exp_annotations: {summary: "No node of troupe has a leader."}
  - name: writes fail if one node refuses them, but not if one node starts or is cut off
    interval: 1m
    input_series:
      - {series: 'troupe_writes_failing{job="troupe", instance="a", reason="maxmemory"}', values: 0x9 1x9 0x10}
      - {series: 'troupe_writes_failing{job="troupe", instance="a", reason="no_leader"}', values: 1x30}
      - {series: 'troupe_writes_failing{job="troupe", instance="a", reason="not_serving"}', values: 0x19 1x10}
      - {series: 'troupe_writes_failing{job="troupe", instance="b", reason="not_serving"}', values: 1x30}
    alert_rule_test:
      - {alertname: TroupeWritesFailing, eval_time: 9m}
      - alertname: TroupeWritesFailing
        eval_time: 12m
        exp_alerts:
          - exp_labels: {job: troupe, reason: maxmemory, severity: critical}
            exp_annotations: {summary: "Writes to troupe fail: maxmemory. troupe-admin status has the details."}
      - alertname: TroupeWritesFailing
        eval_time: 22m
        exp_alerts:
          - exp_labels: {job: troupe, reason: not_serving, severity: critical}
            exp_annotations: {summary: "Writes to troupe fail: not_serving. troupe-admin status has the details."}
  - name: lasting timeouts are reported, but neither one burst nor a client's mistakes
    interval: 1m
    input_series:
      - {series: 'troupe_errors_total{job="troupe", instance="a", code="TIMEOUT"}', values: 0 50x19 51+1x20}
      - {series: 'troupe_errors_total{job="troupe", instance="a", code="ERR"}', values: 0+9x40}
    alert_rule_test:
      - {alertname: TroupeCommandsFailing, eval_time: 14m}
      - alertname: TroupeCommandsFailing
        eval_time: 35m
        exp_alerts:
          - exp_labels: {job: troupe, code: TIMEOUT, severity: warning}
            exp_annotations: {summary: "Clients of troupe keep getting TIMEOUT errors."}
  - name: a cluster whose nodes are all down is unavailable
    interval: 1m
    input_series:
      - {series: 'up{job="troupe", instance="a"}', values: 1x9 0x20}
      - {series: 'troupe_has_leader{job="troupe", instance="a"}', values: 1x9 stale}
      - {series: 'up{job="other", instance="a"}', values: 0x30}
    alert_rule_test:
      - {alertname: TroupeUnavailable, eval_time: 9m}
      - alertname: TroupeUnavailable
        eval_time: 12m
        exp_alerts:
          - exp_labels: {job: troupe, severity: critical}
            exp_annotations: {summary: "No node of troupe has a leader."}
      - {alertname: TroupeNodeDown, eval_time: 12m}
      - alertname: TroupeNodeDown
        eval_time: 14m
        exp_alerts:
          - exp_labels: {job: troupe, instance: a, severity: warning}
            exp_annotations: {summary: "a is down."}
  - name: a node may load its data for ten minutes
    interval: 1m
    input_series:
      - {series: 'troupe_ready{job="troupe", instance="a"}', values: 0x30}
    alert_rule_test:
      - {alertname: TroupeNodeNotReady, eval_time: 9m}
      - alertname: TroupeNodeNotReady
        eval_time: 11m
        exp_alerts:
          - exp_labels: {job: troupe, instance: a, severity: warning}
            exp_annotations: {summary: "a is not ready. Its /readyz gives the reason."}
  - name: three voters tolerate one failure
    interval: 1m
    input_series:
      - {series: 'troupe_is_voter{job="troupe", instance="a", node="a"}', values: 1x60}
      - {series: 'troupe_is_voter{job="troupe", instance="a", node="b"}', values: 1x60}
      - {series: 'troupe_is_voter{job="troupe", instance="a", node="c"}', values: 1x60}
      - {series: 'troupe_peer_up{job="troupe", instance="a", node="a"}', values: 1x60}
      - {series: 'troupe_peer_up{job="troupe", instance="a", node="b"}', values: 1x60}
      - {series: 'troupe_peer_up{job="troupe", instance="a", node="c"}', values: 1x19 0x40}
    alert_rule_test:
      - {alertname: TroupeMemberUnreachable, eval_time: 21m}
      - alertname: TroupeMemberUnreachable
        eval_time: 24m
        exp_alerts:
          - exp_labels: {job: troupe, node: c, severity: warning}
            exp_annotations: {summary: "Some nodes cannot reach the member c."}
      - {alertname: TroupeNoFaultTolerance, eval_time: 19m}
      - alertname: TroupeNoFaultTolerance
        eval_time: 36m
        exp_alerts:
          - exp_labels: {job: troupe, severity: critical}
            exp_annotations: {summary: "troupe cannot tolerate the failure of another voter."}
  - name: the elections of a rolling restart are not frequent
    interval: 1m
    input_series:
      - {series: 'troupe_term{job="troupe", instance="a"}', values: 1+1x7 8x20 9+1x15}
    alert_rule_test:
      - {alertname: TroupeFrequentElections, eval_time: 10m}
      - alertname: TroupeFrequentElections
        eval_time: 36m
        exp_alerts:
          - exp_labels: {job: troupe, severity: warning}
            exp_annotations: {summary: "troupe had 8 elections in 15 minutes."}
  - name: lag is reported when it lasts
    interval: 1m
    input_series:
      - {series: 'troupe_condition{job="troupe", instance="a", node="b", condition="online"}', values: 1x11 stale}
      - {series: 'troupe_condition{job="troupe", instance="a", node="b", condition="lagging"}', values: _x12 1x20}
      - {series: 'troupe_condition{job="troupe", instance="a", node="c", condition="halted"}', values: 1x30}
    alert_rule_test:
      - {alertname: TroupeMemberLagging, eval_time: 20m}
      - alertname: TroupeMemberLagging
        eval_time: 23m
        exp_alerts:
          - exp_labels: {job: troupe, node: b, severity: warning}
            exp_annotations: {summary: "The member b is stalled or far behind."}
      - alertname: TroupeMemberHalted
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: troupe, node: c, severity: warning}
            exp_annotations: {summary: "The member c is halted: restart it with more memory."}
  - name: a brief checksum mismatch stays visible
    interval: 1m
    input_series:
      - {series: 'troupe_checksum_mismatch{job="troupe", instance="a", node="b"}', values: 0 0 1 0x20}
    alert_rule_test:
      - {alertname: TroupeChecksumMismatch, eval_time: 1m}
      - alertname: TroupeChecksumMismatch
        eval_time: 10m
        exp_alerts:
          - exp_labels: {job: troupe, severity: critical}
            exp_annotations: {summary: "The data of the nodes of troupe differs."}
  - name: slow syncs are reported
    interval: 1m
    input_series:
      - {series: 'troupe_log_sync_duration_seconds_bucket{job="troupe", instance="a", le="0.131072"}', values: 0+100x15 1590+90x30}
      - {series: 'troupe_log_sync_duration_seconds_bucket{job="troupe", instance="a", le="0.262144"}', values: 0+100x15 1590+90x30}
      - {series: 'troupe_log_sync_duration_seconds_bucket{job="troupe", instance="a", le="+Inf"}', values: 0+100x46}
    alert_rule_test:
      - {alertname: TroupeSlowDisk, eval_time: 15m}
      - alertname: TroupeSlowDisk
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: troupe, instance: a, severity: warning}
            exp_annotations: {summary: "Over 1% of the log syncs of a take longer than 250 ms."}
  - name: a disk that fills up is reported
    interval: 1m
    input_series:
      - {series: 'troupe_disk_total_bytes{job="troupe", instance="a"}', values: 100x30}
      - {series: 'troupe_disk_available_bytes{job="troupe", instance="a"}', values: 20x9 10x20}
    alert_rule_test:
      - {alertname: TroupeDiskAlmostFull, eval_time: 9m}
      - alertname: TroupeDiskAlmostFull
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: troupe, instance: a, severity: critical}
            exp_annotations: {summary: "a has 10% of its disk left, and stops storing writes when it is full."}
  - name: maxmemory 0 is no limit
    interval: 1m
    input_series:
      - {series: 'troupe_data_memory_bytes{job="troupe", instance="a"}', values: 95x30}
      - {series: 'troupe_data_memory_limit_bytes{job="troupe", instance="a"}', values: 0x9 100x20}
    alert_rule_test:
      - {alertname: TroupeMemoryAlmostFull, eval_time: 9m}
      - alertname: TroupeMemoryAlmostFull
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: troupe, severity: warning}
            exp_annotations: {summary: "troupe uses 95% of maxmemory. Above it, writes are rejected."}
  - name: a clock that is behind is reported
    interval: 1m
    input_series:
      - {series: 'troupe_clock_skew_seconds{job="troupe", instance="a"}', values: 0.2x14 -5x20}
    alert_rule_test:
      - {alertname: TroupeClockSkew, eval_time: 14m}
      - alertname: TroupeClockSkew
        eval_time: 26m
        exp_alerts:
          - exp_labels: {job: troupe, instance: a, severity: warning}
            exp_annotations: {summary: "The clock of a is off by 5s."}
  - name: a certificate is reported 14 days before it expires
    interval: 1m
    input_series:
      - {series: 'troupe_certificate_expiry_timestamp_seconds{job="troupe", instance="a", certificate="peer"}', values: 1210200x30}
    alert_rule_test:
      - {alertname: TroupeCertificateExpiring, eval_time: 9m}
      - alertname: TroupeCertificateExpiring
        eval_time: 11m
        exp_alerts:
          - exp_labels: {job: troupe, instance: a, certificate: peer, severity: warning}
            exp_annotations: {summary: "The peer certificate of a expires within 14 days."}
  - name: a half-written Secret is tolerated
    interval: 1m
    input_series:
      - {series: 'troupe_credentials_reload_successful{job="troupe", instance="a"}', values: 1 0 1x7 0x20}
    alert_rule_test:
      - {alertname: TroupeReloadFailed, eval_time: 8m}
      - alertname: TroupeReloadFailed
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: troupe, instance: a, severity: warning}
            exp_annotations: {summary: "a has rejected new certificates or a new password, and would fail to restart."}
  - name: a shard is unreachable if no node of another hears from it
    interval: 1m
    input_series:
      - {series: 'troupe_shard_up{job="troupe-0", instance="a", shard="s"}', values: 1x9 0x20}
      - {series: 'troupe_shard_up{job="troupe-0", instance="b", shard="s"}', values: 0x30}
      - {series: 'troupe_shard_up{job="troupe-1", instance="c", shard="s"}', values: 1x30}
    alert_rule_test:
      - {alertname: TroupeShardUnreachable, eval_time: 9m}
      - alertname: TroupeShardUnreachable
        eval_time: 14m
        exp_alerts:
          - exp_labels: {shard: s, severity: critical}
            exp_annotations: {summary: "Some shards hear from no leader of the shard s."}
  - name: slots may be unassigned during the setup, but not for long
    interval: 1m
    input_series:
      - {series: 'troupe_shard_unassigned_slots{job="troupe", instance="a"}', values: 16384x5 0x5 7x20}
    alert_rule_test:
      - {alertname: TroupeSlotsUnassigned, eval_time: 5m}
      - alertname: TroupeSlotsUnassigned
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: troupe, severity: critical}
            exp_annotations: {summary: "troupe knows no owner for 7 slots."}
  - name: a move is stuck if its slot stays paused, but a long rebalancing is not
    interval: 1m
    input_series:
      - {series: 'troupe_shard_outgoing_move{job="troupe", instance="a", phase="frozen"}', values: 0x30}
      - {series: 'troupe_shard_outgoing_move{job="troupe", instance="a", phase="released"}', values: 1x30}
      - {series: 'troupe_shard_moves_completed_total{job="troupe", instance="a"}', values: 0+10x9 90x20}
    alert_rule_test:
      - {alertname: TroupeSlotMoveStuck, eval_time: 9m}
      - alertname: TroupeSlotMoveStuck
        eval_time: 14m
        exp_alerts:
          - exp_labels: {job: troupe, severity: critical}
            exp_annotations: {summary: "A slot that leaves troupe serves no client. troupe-admin status names its target."}
  - name: a backup is too old after 26 hours, by the node that knows the newest
    interval: 5m
    input_series:
      - {series: 'troupe_last_backup_timestamp_seconds{job="troupe", instance="a"}', values: 0x400}
      - {series: 'troupe_last_backup_timestamp_seconds{job="troupe", instance="b"}', values: 0x23 7200x376}
    alert_rule_test:
      - {alertname: TroupeBackupTooOld, eval_time: 27h}
      - alertname: TroupeBackupTooOld
        eval_time: 29h
        exp_alerts:
          - exp_labels: {job: troupe, severity: warning}
            exp_annotations: {summary: "troupe has not been backed up in the last 26 hours."}
