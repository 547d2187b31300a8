# When somebody should look. Each says what it means and what to do first.
groups:
  - name: granary
    rules:
      - alert: GranaryDown
        expr: up{job=~"granary.*"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not answer."
          description: "Nothing of it can be read or written. Look at its log; its data is safe unless the disk is gone."

      - alert: GranaryCannotWrite
        expr: granary_log_writable == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} takes no writes."
          description: "Its disk is full, or the database that has its log cannot be reached; writes go on by themselves when that is over. /health and its log say so."

      - alert: GranaryAlarm
        expr: granary_alarms > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has an alarm."
          description: "`etcdctl alarm list` says which. For NOSPACE: compact, defragment, then `etcdctl alarm disarm`."

      - alert: GranaryQuotaNear
        expr: etcd_mvcc_db_total_size_in_bytes / etcd_server_quota_backend_bytes > 0.8 and etcd_server_quota_backend_bytes > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its quota."
          description: "At the quota nothing can be put. Compact, or raise --quota-backend-bytes."

      - alert: GranaryNoLeader
        expr: etcd_server_has_leader == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} hears of no leader."
          description: "It answers serializable reads only. Look whether the others run, and whether the database and they can be reached from there."

      - alert: GranaryLeaderChanges
        expr: increase(etcd_server_leader_changes_seen_total[15m]) > 3
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has seen {{ $value }} changes of the leader in 15 minutes."
          description: "Leaders die, or the database is slow to take their signs of life: look at their logs and at its latency, or raise --election-timeout."

      - alert: GranaryFollowerBehind
        expr: max by (job) (etcd_server_proposals_applied_total) - on (job) group_right () etcd_server_proposals_applied_total > 10000
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is {{ $value }} records behind the leader."
          description: "Reads there wait for it, or are old if they are serializable. Look at its CPU, its disk, and the network to the leader."

      - alert: GranarySlowFlush
        expr: histogram_quantile(0.99, rate(granary_log_flush_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Flushes of {{ $labels.instance }} take {{ $value | humanizeDuration }} (p99)."
          description: "Every write waits for one. The disk is slow or shared with something that writes much."

      - alert: GranaryFailedCalls
        expr: |
          sum by (instance) (rate(grpc_server_handled_total{grpc_code=~"Unknown|Internal|DataLoss|Unavailable|DeadlineExceeded"}[5m]))
            / sum by (instance) (rate(grpc_server_handled_total[5m])) > 0.05
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the calls to {{ $labels.instance }} fail."
          description: "By method and status: grpc_server_handled_total. What was unexpected is in the log with its trace."

      - alert: GranaryWatchLag
        expr: granary_watch_lag > 10000
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Watchers of {{ $labels.instance }} are {{ $value }} revisions behind."
          description: "The hub does not keep up with the commits: look at its CPU."

      - alert: GranaryStalledWatchers
        expr: granary_watch_watchers_stalled > 100
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} watchers of {{ $labels.instance }} have clients that do not read."
          description: "They cost a bounded amount of memory each and are caught up when they read; a compaction cancels them."

      - alert: GranaryLateExpiry
        expr: histogram_quantile(0.99, rate(granary_leases_expiry_lateness_seconds_bucket[5m])) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Leases of {{ $labels.instance }} end {{ $value | humanizeDuration }} late (p99)."
          description: "Expiry is a write like any other: look at flushes and at the queue of writes."

      - alert: GranaryQueue
        expr: granary_writes_queued > 2000
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} writes wait at {{ $labels.instance }}."
          description: "At 5000 more are turned away as too many requests."

      - alert: GranaryFilesNearLimit
        expr: process_open_fds / process_max_fds > 0.8
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of the files open that it may."
          description: "Each connection is one. Raise the limit (LimitNOFILE)."
