# Prometheus alerts for the metrics of troupe::node. Scrape each node in the job "troupe-node".
groups:
  - name: troupe-node
    rules:
      - alert: NodeDown
        expr: up{job="troupe-node"} == 0 or troupe_node_ready == 0
        for: 30s
        labels: {severity: critical}
      - alert: NodeHasProblem
        expr: troupe_node_has_problem == 1 and troupe_node_ready == 1
        for: 1m
        labels: {severity: warning}
      - alert: MemberUnreachable
        expr: troupe_node_member_reachable == 0
        for: 1m
        labels: {severity: warning}
      - alert: MemberLags
        expr: troupe_node_applied_index < troupe_node_commit_index offset 15s
        for: 1m
        labels: {severity: warning}
      - alert: WritesFail
        expr: rate(troupe_node_writes_total{outcome!="ok"}[1m]) > 0
        for: 2m
        labels: {severity: warning}
      - alert: SlowWrites
        expr: histogram_quantile(0.99, rate(troupe_node_write_seconds_bucket[5m])) > 1
        for: 5m
        labels: {severity: warning}
      - alert: SlowDisk
        expr: histogram_quantile(0.5, rate(troupe_node_sync_seconds_bucket[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
      - alert: FrequentElections
        expr: increase(troupe_node_elections_total[10m]) > 3
        labels: {severity: warning}
