# Prometheus alerting rules. Each description gives the meaning and the first thing to check.
groups:
  - name: granary
    rules:
      - alert: GranaryDown
        expr: up{job=~"granary.*"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is down."
          description: "Prometheus cannot scrape it. Check its log. Its data is safe unless the disk is lost."

      - alert: GranaryCannotWrite
        expr: granary_log_writable == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot accept writes."
          description: "Its disk is full, or it cannot reach a majority or its database; /health and the log show which. Writes resume automatically when that is resolved."

      - alert: GranaryAlarm
        expr: granary_alarms > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has an active alarm."
          description: "`etcdctl alarm list` shows it. For NOSPACE: delete keys or compact, then run `etcdctl alarm disarm`."

      - alert: GranaryQuotaNear
        expr: etcd_mvcc_db_total_size_in_use_in_bytes / etcd_server_quota_backend_bytes > 0.8 and etcd_server_quota_backend_bytes > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its quota."
          description: "At the quota, puts are rejected. Compact, or raise --quota-backend-bytes."

      - alert: GranaryNoLeader
        expr: etcd_server_has_leader == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has no leader."
          description: "It serves only serializable reads. Check that the other members are running, and that this member can reach them, and the database if there is one."

      - alert: GranaryLeaderChanges
        expr: increase(etcd_server_leader_changes_seen_total[15m]) > 3
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has seen {{ $value }} leader changes in 15 minutes."
          description: "Leaders are crashing, or their heartbeats are slow. Check their logs and the latency of the disks or the database, or raise --election-timeout."

      - alert: GranaryFollowerBehind
        expr: max by (job) (etcd_server_proposals_applied_total) - on (job) group_right () etcd_server_proposals_applied_total > 10000
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is {{ $value }} records behind the leader."
          description: "Its linearizable reads are slow, and its serializable reads are stale. Check its CPU, its disk and the network to the leader."

      - alert: GranaryWitnessLogFilling
        expr: max by (job, member) (granary_raft_witness_log_bytes / granary_raft_witness_log_limit_bytes) > 0.5
        labels: { severity: critical }
        annotations:
          summary: "The log of witness {{ $labels.member }} is {{ $value | humanizePercentage }} full."
          description: "It keeps the writes that a full member lacks. When it is full, writes are rejected. Start or remove that member, or raise --witness-log-bytes."

      - alert: GranarySlowFlush
        expr: histogram_quantile(0.99, rate(granary_log_flush_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Flushes of {{ $labels.instance }} take {{ $value | humanizeDuration }} (p99)."
          description: "Every write waits for the flushes of the leader and of a majority. This member's disk, or its database, is slow or is shared with a write-heavy workload."

      - alert: GranaryFailedCalls
        expr: |
          sum by (instance) (rate(grpc_server_handled_total{grpc_code=~"Unknown|Internal|DataLoss|Unavailable|DeadlineExceeded"}[5m]))
            / sum by (instance) (rate(grpc_server_handled_total[5m])) > 0.05
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the calls to {{ $labels.instance }} fail."
          description: "grpc_server_handled_total shows the methods and status codes. Unexpected errors are logged with their trace ID."

      - alert: GranaryWatchLag
        expr: granary_watch_lag > 10000
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Watchers of {{ $labels.instance }} are {{ $value }} revisions behind."
          description: "The watch hub cannot keep up with commits. Check the member's CPU."

      - alert: GranaryStalledWatchers
        expr: granary_watch_watchers_stalled > 100
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} watchers of {{ $labels.instance }} have clients that do not read."
          description: "Each uses a bounded amount of memory, and catches up when its client reads again. A compaction cancels them."

      - alert: GranaryLateExpiry
        expr: histogram_quantile(0.99, rate(granary_leases_expiry_lateness_seconds_bucket[5m])) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Leases of {{ $labels.instance }} expire {{ $value | humanizeDuration }} late (p99)."
          description: "An expiry is an ordinary write. Check the flush latency and the write queue."

      - alert: GranaryQueue
        expr: granary_writes_queued > 2000
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} writes are queued at {{ $labels.instance }}."
          description: "At 5000, further writes are rejected with 'too many requests'."

      - alert: GranarySubscriberLag
        # Kubernetes compacts by itself, and retains five minutes.
        expr: granary_subscription_lag_seconds > 120
        labels: { severity: warning }
        annotations:
          summary: "A subscriber of type {{ $labels.grain_type }} lags by {{ $value | humanizeDuration }}."
          description: "`granary streams` shows the grain and its last error."

      # An application exports this metric through its own OpenTelemetry.
      - alert: GranaryQueueItemOld
        expr: max by (job, provider, queue) (granary_queue_oldest_item_age_seconds) > 120
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "An item has waited in queue {{ $labels.queue }} of {{ $labels.provider }} for {{ $value | humanizeDuration }}."
          description: "A subscriber is slow, failing or missing. The log of the queue's silo names the stream of each failed delivery."

      - alert: GranarySubscriberNearCompaction
        expr: >-
          granary_subscription_lag_seconds / on (job, instance) group_left () (granary_compaction_retention_seconds > 0) > 0.5
          or granary_subscription_lag_revisions / on (job, instance) group_left () (granary_compaction_retention_revisions > 0) > 0.5
        labels: { severity: critical }
        annotations:
          summary: "A subscriber of type {{ $labels.grain_type }} lags by {{ $value | humanizePercentage }} of the retained history."
          description: "From 100% on, compaction waits for it until the quota needs the space. Fix its handler, or skip the revision with `granary streams skip`."

      - alert: GranarySubscriberGap
        expr: increase(granary_subscription_gaps_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "A compaction has overtaken a subscriber of type {{ $labels.grain_type }}."
          description: "It has missed events. `granary streams` lists it as failing if it cannot reach the current keys."

      - alert: GranaryBackupLag
        expr: granary_backup_lag_seconds > granary_backup_interval_seconds + 60
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The backup of {{ $labels.instance }} lacks the writes of the last {{ $value | humanizeDuration }}."
          description: "`granary status` and the leader's log name the cause. If only followers report this, they cannot read the location that the leader writes to."

      - alert: GranaryBackupGap
        expr: increase(granary_backup_gaps_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has recorded a gap in the backup."
          description: "`granary backup list` shows which points cannot be restored. Raise --backup-buffer-bytes to bridge longer outages of the location."

      # Every member reports every store. These take the best view, because a member that is cut off sees no other.
      - alert: GranaryNamedStoreUnavailable
        expr: min by (job, store) (granary_named_store_state) == 4
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The store {{ $labels.store }} is unavailable."
          description: "`granary store list {{ $labels.store }}` shows the reason and the remedy."

      - alert: GranaryNamedStoreNotReady
        expr: min by (job, store) (granary_named_store_state) != 1 != 4
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The store {{ $labels.store }} is degraded, or its creation or a move has not completed."
          description: "`granary store list {{ $labels.store }}` shows the reason and the remedy."

      - alert: GranaryNamedStoreDependsOnOneZone
        expr: >-
          min by (job, store) (granary_named_store_critical_zones and granary_named_store_serving_replicas > 1) > 0
          and on (job) granary_named_store_host_zones >= 3
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The loss of one zone would stop the store {{ $labels.store }}."
          description: "Start the members that are down, and run `granary store rebalance`."

      - alert: GranaryNamedStoreReplicaNotOpen
        expr: granary_named_store_open == 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The replica of the store {{ $labels.store }} on {{ $labels.instance }} is not open."
          description: "`granary store list {{ $labels.store }}` shows its error, or how much it has fetched."

      - alert: GranaryNamedStoreNoLeader
        expr: max by (job, store) (granary_named_store_has_leader) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The store {{ $labels.store }} has no leader."
          description: "It accepts no writes. `granary store list {{ $labels.store }}` shows which replicas are down."

      - alert: GranaryNamedStoreNearQuota
        expr: max by (job, store) (granary_named_store_size_bytes / (granary_named_store_quota_bytes > 0)) > 0.8
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The store {{ $labels.store }} is using {{ $value | humanizePercentage }} of its quota."
          description: "Run `granary store set {{ $labels.store }}` with --auto-compaction-retention, or with a higher --quota-backend-bytes."

      - alert: GranaryNamedStoreAlarm
        expr: max by (job, store) (granary_named_store_alarms) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The store {{ $labels.store }} has an active alarm."
          description: "Run `etcdctl alarm list` at the store's endpoint."

      - alert: GranaryNamedStoreBackupLag
        expr: max by (job, store) (granary_named_store_backup_lag_seconds > ignoring (store) group_left granary_backup_interval_seconds + 60)
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The backup of the store {{ $labels.store }} lacks the writes of the last {{ $value | humanizeDuration }}."
          description: "`granary status` at the store's endpoint and its leader's log name the cause."

      - alert: GranaryFilesNearLimit
        expr: process_open_fds / process_max_fds > 0.8
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is using {{ $value | humanizePercentage }} of its open file limit."
          description: "Each connection uses a file descriptor. Raise the limit (LimitNOFILE)."
