# Alerts for Prometheus. The job that scrapes /metrics of all nodes is named "multiraft".
groups:
  - name: multiraft
    rules:
      # These two cover everything that health reports. Later rules name some causes sooner.
      - alert: MultiraftUnavailable
        expr: >-
          max without (instance, pod) (multiraft_health_status{status="unavailable"}) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'Part of the cluster does not serve requests'
          description: 'multiraftctl health names the cause and the command that resolves it; if nodes are down, see docs/operate/lost-majority.md'
      - alert: MultiraftUnhealthy
        expr: >-
          min without (instance, pod, status) (multiraft_health_status{status="ok"}) == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'The cluster has not been healthy for 15 minutes'
          description: 'multiraftctl health names the cause and the command that resolves it; multiraft_health_problem shows which node reports it'
      - alert: MultiraftZoneMajority
        expr: >-
          max without (instance, pod) (multiraft_health_problem{code="zone_majority"}) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'The loss of one zone would stop some groups'
          description: 'multiraftctl health names the zone, the groups and the command that spreads them; see docs/operate/health.md, "Zones"'
      - alert: MultiraftDrainForgotten
        expr: >-
          max without (instance, pod) (multiraft_health_problem{code="nodes_drained"}) == 1
        for: 2h
        labels:
          severity: warning
        annotations:
          summary: 'Nodes have been drained for two hours, and are not ready'
          description: 'multiraftctl health names them; if the maintenance is over, run multiraftctl node undrain ID'
      - alert: MultiraftNoMetrics
        expr: >-
          absent(up{job="multiraft"})
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'Prometheus finds no node of the cluster'
          description: 'Start the nodes, or correct the service discovery of the job "multiraft"; if all nodes are lost, see docs/operate/lost-cluster.md'
      - alert: MultiraftNodeDown
        expr: >-
          up{job="multiraft"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} is unreachable'
          description: 'Start it again. If it will not come back: multiraftctl node remove ID'
      # Service discovery drops a node that has no address, so only the other nodes miss it.
      - alert: MultiraftNodeMissing
        expr: >-
          max without (instance, pod) (multiraft_health_problem{code="nodes_dead"}) == 1
          unless on () (up{job="multiraft"} == 0)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'A node is down, and Prometheus has no target for it'
          description: 'multiraftctl health names it. Start it again, or if it will not come back: multiraftctl node remove ID'
      - alert: MultiraftGroupsWithoutLeader
        expr: >-
          multiraft_groups_without_leader > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} groups on {{ $labels.instance }} know no leader'
          description: 'multiraftctl health says which nodes are missing; see docs/operate/lost-majority.md'
      - alert: MultiraftReplicasStopped
        expr: >-
          multiraft_replicas_stopped > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} replicas on {{ $labels.instance }} have stopped'
          description: 'The log of the node says why; see docs/operate/failures.md'
      - alert: MultiraftReplicasToUpgrade
        expr: >-
          multiraft_replicas_to_upgrade > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} runs a version that is too old'
          description: 'Upgrade the node'
      - alert: MultiraftDiskLow
        expr: >-
          multiraft_disk_state > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The disk of {{ $labels.instance }} is full: writes are refused'
          description: 'Free disk space; see docs/operate/full-disk.md'
      - alert: MultiraftDiskWillBeFull
        expr: >-
          predict_linear(multiraft_disk_free_bytes[6h], 86400) < 1e9
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: 'The disk of {{ $labels.instance }} will be full within a day'
          description: 'Free disk space, or move groups to other nodes; see docs/operate/full-disk.md'
      - alert: MultiraftDiskStalls
        expr: >-
          increase(multiraft_disk_stalls_total[10m]) > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: 'Writes of the log hang on {{ $labels.instance }}'
          description: 'Look at the disk; see docs/operate/disks.md, "A disk that hangs"'
      - alert: MultiraftEngineStalled
        expr: >-
          multiraft_engine_stalled_seconds > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'The engine of {{ $labels.instance }} accepts no writes'
          description: 'See docs/operate/disks.md, "An engine that accepts no writes"'
      - alert: MultiraftStatesDiffer
        expr: >-
          increase(multiraft_states_different_total[1d]) > 0 or multiraft_groups_differing > 0
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: 'Replicas of a group differ'
          description: 'multiraftctl health names the groups; see docs/operate/failures.md, "Replicas that differ"'
      - alert: MultiraftSlowRequests
        expr: >-
          histogram_quantile(0.99, sum by (le, instance) (rate(multiraft_http_request_duration_seconds_bucket{route=~"kv.*"}[5m]))) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'The 99th percentile of request latency is above 500 ms on {{ $labels.instance }}'
          description: 'Compare the time of synced writes and the load of the nodes'
      - alert: MultiraftClockOffset
        expr: >-
          abs(multiraft_clock_offset_seconds) > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The clock of {{ $labels.instance }} is {{ $value }} s away from those of the other nodes'
          description: 'Set the clock; see docs/operate/monitor.md, "Clocks"'
      - alert: MultiraftFrequentElections
        expr: >-
          increase(multiraft_elections_total[1h]) > 5 * multiraft_groups
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'The groups on {{ $labels.instance }} keep electing leaders'
          description: 'Look at the network, at synced writes and at the pauses of workers; or raise -election_ms'
      - alert: MultiraftRestartsOften
        expr: >-
          changes(process_start_time_seconds{job="multiraft"}[1h]) > 3
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} keeps restarting'
          description: 'Its log and its exit status say why; see docs/operate/failures.md'
      - alert: MultiraftGroupsUnfilled
        expr: >-
          multiraft_groups_unfilled > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} replicas on {{ $labels.instance }} still wait for their first snapshot'
          description: 'Check the snapshot transfers in progress'
      - alert: MultiraftRangeFrozen
        expr: >-
          multiraft_ranges_frozen > 0 and rate(multiraft_range_frozen_seconds_count[2m]) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'A range on {{ $labels.instance }} is frozen for a merge and serves no keys'
          description: 'The lower range and group 0 need leaders to end it; see multiraftctl operation list'
      - alert: MultiraftCertificateExpires
        expr: >-
          multiraft_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'The certificate "{{ $labels.certificate }}" of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}'
          description: 'The log line "certificate expires" of that node says how to replace it; see docs/security.md'
      - alert: MultiraftSecurityFilesRejected
        expr: >-
          multiraft_security_files_rejected > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has bad security files, and would not start again'
          description: 'multiraftctl health names the file and the cause'
      - alert: MultiraftKeyLocked
        expr: >-
          multiraft_transaction_oldest_lock_seconds > 30
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'A key on {{ $labels.instance }} has been locked for {{ $value | humanizeDuration }}'
          description: 'The range with the first key of its transaction is probably down; multiraftctl range show lists the locks'
      - alert: MultiraftFeedLagging
        expr: >-
          max without (instance, pod) (multiraft_health_problem{code="feed_lagging"}) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'A feed has used half of the space for unacknowledged changes'
          description: 'multiraftctl health names it; start its consumer before the feed is lost, see docs/use/feeds.md, "A lost feed"'
      # The feed of a backup lags by its --every, and the alerts for backups watch its agent.
      - alert: MultiraftFeedStalled
        expr: >-
          max without (instance, pod) (multiraft_feed_lag_seconds) > 900
          unless max without (instance, pod, name) (label_replace(multiraft_backup_stale, "feed", "$1", "name", "(backup-.*)"))
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'The feed {{ $labels.feed }} has not acknowledged a change for {{ $value | humanizeDuration }}'
          description: 'Check its consumer, or delete the feed if nobody reads it any more'
      - alert: MultiraftFeedLost
        expr: >-
          max without (instance, pod) (multiraft_feed_lost) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'The feed {{ $labels.feed }} has lost changes'
          description: 'The agent of a backup saves a new base, and any other consumer must start again without a position; see docs/use/feeds.md, "A lost feed"'
      # A node with an outdated copy of the registry reports too high an age, hence the minimum.
      - alert: MultiraftBackupStale
        expr: >-
          min without (instance, pod) (multiraft_backup_stale) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'The backup {{ $labels.name }} has no restore point within its maximum age'
          description: 'Check that its agent is running, and read its log; see docs/operate/health.md, "Backups"'
      - alert: MultiraftBackupUnreachable
        expr: >-
          min without (instance, pod) (multiraft_backup_problem{code="backup_unreachable"}) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'The agent of the backup {{ $labels.name }} has never been able to use its location'
          description: 'multiraftctl backup status shows the error; see docs/operate/health.md, "Backups"'
      - alert: MultiraftBackupFailing
        expr: >-
          min without (instance, pod) (multiraft_backup_problem{code="backup_failing"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The agent of the backup {{ $labels.name }} keeps failing'
          description: 'multiraftctl backup status shows the error; see docs/operate/health.md, "Backups"'
      - alert: MultiraftBackupBaseStale
        expr: >-
          min without (instance, pod) (multiraft_backup_problem{code="backup_base_stale"}) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'The newest base of the backup {{ $labels.name }} is overdue'
          description: 'Read the log of its agent, and run multiraftctl backup status; see docs/operate/health.md, "Backups"'
      - alert: MultiraftBackupGroupsStale
        expr: >-
          min without (instance, pod) (multiraft_backup_problem{code="backup_groups_stale"}) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'The backup {{ $labels.name }} has overdue copies of groups or etcd stores'
          description: 'multiraftctl health names them; see docs/operate/health.md, "Backups"'
      - alert: MultiraftBackupUsersStale
        expr: >-
          min without (instance, pod) (multiraft_backup_problem{code="backup_users_stale"}) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'The backup {{ $labels.name }} has an overdue copy of the users'
          description: 'Read the log of its agent, and run multiraftctl backup status; see docs/operate/health.md, "Backups"'
      - alert: MultiraftBackupVerifyFailed
        expr: >-
          min without (instance, pod) (multiraft_backup_problem{code="backup_verify_failed"}) == 1
        labels:
          severity: warning
        annotations:
          summary: 'Verification has found damage in the backup {{ $labels.name }}'
          description: 'Check the storage, and run multiraftctl backup status; see docs/operate/health.md, "Backups"'
      - alert: MultiraftBackupHistoryLost
        expr: >-
          min without (instance, pod) (multiraft_backup_problem{code="backup_history_lost"}) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'The backup {{ $labels.name }} has lost restore points that it was to keep'
          description: 'Find out what has deleted or damaged its files; see docs/operate/health.md, "Backups"'
      - alert: MultiraftBackupInFuture
        expr: >-
          min without (instance, pod) (multiraft_backup_problem{code="backup_in_future"}) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'The backup {{ $labels.name }} has a date in the future'
          description: 'Check the clocks of the nodes; see docs/operate/health.md, "Backups"'
      - alert: MultiraftBackupMissing
        expr: >-
          max without (instance, pod) (multiraft_health_problem{code="backup_missing"}) == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: 'The cluster has no backup'
          description: 'Start a backup, or run multiraftctl health to see how to do without one; see docs/operate/health.md, "Backups"'
      - alert: MultiraftBackupOverdue
        expr: >-
          min without (instance, pod) (multiraft_backup_problem{code="backup_overdue"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The newest backup is older than 26 hours'
          description: 'Check the job that runs multiraftctl backup save; see docs/operate/health.md, "Backups"'
      - alert: MultiraftBackupOtherHistory
        expr: >-
          min without (instance, pod) (multiraft_backup_problem{code="backup_other_history"}) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'The backup {{ $labels.name }} has the history before this cluster was copied or rewound'
          description: 'It gets no restore points until you decide; run multiraftctl health; see docs/operate/health.md, "Backups"'
      - alert: MultiraftBackupLastPointFailed
        expr: >-
          min without (instance, pod) (multiraft_backup_problem{code="backup_last_point_failed"}) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: 'The agent of the backup {{ $labels.name }} has stopped without saving the last writes'
          description: 'Keep the cluster running, and start the agent again; see docs/operate/health.md, "Backups"'
      - alert: MultiraftBackupUnverified
        expr: >-
          min without (instance, pod) (multiraft_backup_problem{code="backup_unverified"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The files of the backup {{ $labels.name }} have not been verified in time'
          description: 'Read the log of its agent, or run multiraftctl backup verify; see docs/operate/health.md, "Backups"'
      - alert: MultiraftBackupAgentOld
        expr: >-
          min without (instance, pod) (multiraft_backup_problem{code="backup_agent_old"}) == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: 'The agent of the backup {{ $labels.name }} is older than the cluster'
          description: 'Restart it with the version of the nodes; see docs/operate/health.md, "Backups"'
      - alert: MultiraftStoreNearQuota
        expr: >-
          max without (instance, pod) (multiraft_etcd_store_size_bytes / multiraft_etcd_store_quota_bytes) > 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The etcd store {{ $labels.group }} uses {{ $value | humanizePercentage }} of its quota'
          description: 'Compact its old revisions or raise its quota before it refuses puts; see docs/use/etcd.md, "Quota and compaction"'
      - alert: MultiraftStoreRefusesCalls
        expr: >-
          sum without (instance, pod) (rate(multiraft_etcd_store_refusals_total{reason!="rate"}[5m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'The etcd store {{ $labels.group }} keeps refusing calls, with the reason {{ $labels.reason }}'
          description: 'The reasons are explained in docs/use/etcd.md, "Monitoring"'
      - alert: MultiraftTenantRefused
        expr: rate(multiraft_tenant_denials_total[5m]) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} keeps refusing the resource {{ $labels.resource }} to {{ $labels.tenant }}'
          description: 'The tenant asks for more than the node can give; see docs/limits.md, "Overload"'
