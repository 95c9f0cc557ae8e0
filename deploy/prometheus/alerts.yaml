# Alerts for Prometheus. Each one says what it means and what to do; docs/operation.md has more about the metrics.
# `by (job)` takes all members of a job for one cluster.
# A failed scrape ends all series of a member, and with them the `for` of an alert. `last_over_time` bridges it.
groups:
  # With a scrape interval of up to 15 s, one of these fires before a cluster has refused all writes for a minute.
  - name: ferrod-writes
    interval: 5s
    rules:
      - alert: FerrodWritesRefused
        # No member is left that would take a write, or writes time out at one that would while the revision stands still.
        expr: >-
          (count by (job) (up{job=~".*ferrod.*"} == 0 or etcd_server_has_leader{job=~".*ferrod.*"}
          or last_over_time(ferrod_server_recovering[15m]) or ferrod_server_writes_refused{cause="waiting"})
          unless count by (job) (etcd_server_has_leader == 1 unless on (job, instance)
          (ferrod_server_writes_refused == 1 or ferrod_disk_full == 1 or etcd_server_is_learner == 1 or up == 0)))
          or (count by (job) (last_over_time(etcd_server_proposals_failed_total[45s])
          > last_over_time(etcd_server_proposals_failed_total[45s] offset 30s)
          unless on (job, instance) ferrod_server_writes_refused == 1)
          unless count by (job) (etcd_debugging_mvcc_current_revision != etcd_debugging_mvcc_current_revision offset 20s))
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} accepts no writes"
          description: Start the members that are down. For the others, /health, ferroctl top and the dashboard name the cause.
      - alert: FerrodAlarm
        # etcd and older releases count alarms in this metric, so theirs may stay above 0 after a disarm.
        expr: >-
          max by (job, alarm_type) ((etcd_debugging_server_alarms{alarm_type=~"NOSPACE|CORRUPT"}
          or last_over_time(etcd_debugging_server_alarms{alarm_type=~"NOSPACE|CORRUPT"}[45s]) and on (job, instance) up == 0)
          and on (job, instance) last_over_time(ferrod_server_writes_refused[5m])) > 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} refuses writes because of a {{ $labels.alarm_type }} alarm"
          description: An alarm stays until it is disarmed, even after its cause has ended. See docs/space.md and docs/consistency.md.
      - alert: FerrodMemberStuck
        expr: >-
          max without (cause, reason) (ferrod_server_writes_refused{cause=~"disk_stalled|not_committing|not_applying"}
          or last_over_time(ferrod_server_writes_refused{cause=~"disk_stalled|not_committing|not_applying"}[45s])) == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: Writes through {{ $labels.instance }} do not complete
          description: Its /health says whether they wait for its disk, for a commit or to be applied. If it leads, all writes may wait.
      - alert: FerrodMemberNotServing
        expr: last_over_time(ferrod_server_writes_refused{cause=~"starting|recovering|waiting"}[2m]) == 1
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} serves no clients: {{ $labels.reason }}"
          description: The other members serve if they are a majority. See docs/troubleshooting.md.
  - name: ferrod
    rules:
      - alert: FerrodMemberDown
        expr: up{job=~".*ferrod.*"} == 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: Start it again soon. The cluster stops when a majority of the members is down.
      - alert: FerrodAutopilotBlocked
        expr: max by (job, reason) (last_over_time(ferrod_autopilot_blocked{reason!="paused"}[2m])) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The members of {{ $labels.job }} do not follow the members file: {{ $labels.reason }}"
          description: A lost member may not be replaced. "ferroctl doctor" says what to do.
      - alert: FerrodMembersDiffer
        expr: max by (job) (ferrod_autopilot_differences) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The members of {{ $labels.job }} are not those of the members file"
          description: A listed member may never have started. "ferroctl doctor" names the differences.
      - alert: FerrodMemberReplaced
        expr: max by (job) (ferrod_autopilot_recent_replacements) > 0
        labels: {severity: warning}
        annotations:
          summary: "A member of {{ $labels.job }} was replaced in the last day"
          description: Check that its volume is mounted before you restart another. "ferroctl doctor" names it.
      - alert: FerrodNoLeader
        expr: (etcd_server_has_leader or last_over_time(etcd_server_has_leader[45s])) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no leader and refuses writes"
          description: It cannot reach the others, or most members are down.
      - alert: FerrodManyLeaderChanges
        expr: increase(etcd_server_leader_changes_seen_total[15m]) >= 4
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} saw {{ $value }} changes of the leader in 15 minutes"
          description: Disks or the network are too slow for --election-timeout.
      - alert: FerrodSlowDisk
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} needs {{ $value }} seconds to sync its log"
          description: Each write waits for the disks of a majority. Give the member a faster disk, or one of its own.
      - alert: FerrodSlowNetwork
        expr: histogram_quantile(0.99, rate(etcd_network_peer_round_trip_time_seconds_bucket[5m])) > 0.15
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} needs {{ $value }} seconds to reach member {{ $labels.To }}"
          description: The network between the members is too slow.
      - alert: FerrodOverloaded
        expr: sum without (reason) (rate(ferrod_refused_total{reason=~"deadline|queue_full|backlog"}[2m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses {{ $value | humanize }} requests per second"
          description: It gets more than it can serve. Its log and "ferroctl usage --callers" say who is refused. See docs/limits.md.
      - alert: FerrodLongQueue
        # The last rate is the mean length of the queue.
        expr: >-
          rate(ferrod_queue_wait_seconds_sum[5m]) / rate(ferrod_queue_wait_seconds_count[5m]) > 0.5
          and rate(ferrod_queue_wait_seconds_sum[5m]) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A queued {{ $labels.kind }} waits {{ $value | humanize }} seconds at {{ $labels.instance }}
          description: Requests may time out. "ferroctl top" shows who waits. See docs/limits.md.
      - alert: FerrodFailedProposals
        expr: rate(etcd_server_proposals_failed_total[15m]) * 900 > 5
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} could not answer {{ $value }} writes in 15 minutes"
          description: Mostly for lack of a leader. The log of the member says more.
      - alert: FerrodQuotaNearlyUsed
        expr: etcd_mvcc_db_total_size_in_use_in_bytes / etcd_server_quota_backend_bytes > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its quota"
          description: Compact the history, or raise --quota-backend-bytes. At 100 % the cluster refuses writes.
      - alert: FerrodPrefixQuotaNearlyUsed
        expr: max by (job, rule) (max_over_time(ferrod_prefix_quota_used_ratio[10m])) > 0.8
        labels: {severity: warning}
        annotations:
          summary: A prefix of the rule {{ $labels.rule }} has used {{ $value | humanizePercentage }} of its limit
          description: At 90 % its new keys are refused. "ferroctl usage" names it. Delete keys and compact, or raise --quota-prefix-bytes.
      - alert: FerrodMemoryQuotaNearlyUsed
        expr: max_over_time(ferrod_memory_quota_used_bytes[10m]) / (last_over_time(ferrod_memory_quota_bytes[10m]) > 0) > 0.8
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its memory for keys"
          description: Delete keys and compact, or give it more memory. At 90 % new keys are refused, unless a quorum has more memory; then this member may be killed.
      - alert: FerrodQuotaRefusesWrites
        expr: sum by (job, reason) (increase(ferrod_refused_total{reason=~"prefix_quota|memory_quota"}[5m])) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} refuses writes because of a {{ $labels.reason }}"
          description: Run "ferroctl top" to see which quota is full and who is refused. See docs/limits.md.
      - alert: FerrodDiskFull
        expr: last_over_time(ferrod_disk_full[2m]) == 1
        labels: {severity: critical}
        annotations:
          summary: The disk of {{ $labels.instance }} is full
          description: Writes need a majority with room. The member continues by itself once there is space.
      - alert: FerrodRecovering
        expr: last_over_time(ferrod_server_recovering[2m]) == 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} had damaged files, and cannot recover from the others"
          description: It needs a leader and a majority of the others. See docs/recovery.md.
      - alert: FerrodEtcdMemberDiffers
        expr: max by (job, member) (last_over_time(ferrod_server_etcd_member_differs[2m])) == 1
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: The etcd member {{ $labels.member }} of {{ $labels.job }} has other keys than a ferrod member
          description: It still serves clients. The log of the ferrod member says whether it is outvoted; if so, remove it and add it again.
      - alert: FerrodFewFileDescriptors
        expr: process_open_fds{job=~".*ferrod.*"} / process_max_fds > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors"
          description: Soon no further client can connect. Raise LimitNOFILE.
      - alert: FerrodCertificateExpires
        expr: 0 < ferrod_server_tls_certificate_expiry_timestamp_seconds < time() + 7 * 86400
        labels: {severity: warning}
        annotations:
          summary: A certificate of {{ $labels.instance }} expires within a week
          description: Replace the file. A restart is not necessary.
      - alert: FerrodCertificateNotLoaded
        expr: ferrod_server_tls_files_outdated == 1
        # Certificate and key are not replaced at the same moment.
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot use a renewed certificate"
          description: It continues with the old one until that expires. Its log has the reason.
      - alert: FerrodNoRecentBackup
        # Only the leader writes backups. For both times, choose twice your --backup-interval. The second part is for a cluster
        # that has never written one, and has no --backup-url. Remove this alert if you make backups in another way.
        expr: >-
          time() - (max by (job) (ferrod_backup_last_success_timestamp_seconds) > 0) > 2 * 86400
          or (max by (job) (ferrod_backup_last_success_timestamp_seconds) == 0
          and max by (job) (ferrod_backup_last_success_timestamp_seconds offset 2d)
          unless max by (job) (ferrod_backup_enabled) == 1)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ if $value }}The newest backup of {{ $labels.job }} is {{ $value | humanizeDuration }} old
            {{- else }}{{ $labels.job }} has no backup{{ end }}
          description: The log of the leader has the reason, as "failed to write a backup". Without --backup-dir there are none.
      - alert: FerrodBackupFails
        expr: increase(ferrod_backup_failures_total[1h]) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot write backups"
          description: Its log has the reason, as "failed to write a backup".
      - alert: FerrodContinuousBackupLags
        expr: >-
          max by (job) (ferrod_backup_lag_seconds > 60
          unless ferrod_backup_lag_seconds <= ferrod_backup_max_lag_seconds + 60)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The continuous backup of {{ $labels.job }} is {{ $value | humanizeDuration }} behind
          description: These writes would be lost with the members. The bucket is slow or away; the dashboard shows the last error.
      - alert: FerrodContinuousBackupFails
        # A single failed upload is repeated, and is over before the alert fires.
        expr: max without (cause) (ferrod_backup_error) == 1 or increase(ferrod_backup_upload_failures_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot keep the continuous backup"
          description: Its log and the dashboard have the reason. Writes to the cluster are not affected.
      - alert: FerrodContinuousBackupHasGap
        expr: increase(ferrod_backup_gaps_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} had to drop log that was not in the bucket yet"
          description: Moments before the next full backup cannot be restored. Raise --backup-buffer-bytes to outlast longer outages.
      - alert: FerrodContinuousBackupWasDamaged
        # Damage is often found right at a start, so that no scrape sees the counter rise.
        expr: >-
          increase(ferrod_backup_defects_total[1h]) > 0
          or (ferrod_backup_defects_total > 0 and time() - process_start_time_seconds < 3600)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found files of the backup missing or unreadable"
          description: It writes a new full backup if one is needed, but earlier moments may be lost. Its log names the file. Look for a rule that expires files, or a key that was dropped.
      - alert: FerrodContinuousBackupNotChecked
        # Choose a time well above --backup-check-interval, and above that of a full backup.
        expr: time() - (max by (job) (ferrod_backup_checked_timestamp_seconds) > 0) > 6 * 3600
        labels: {severity: warning}
        annotations:
          summary: The continuous backup of {{ $labels.job }} has passed no check for {{ $value | humanizeDuration }}
          description: The window that it reports may not be restorable. Run "ferroctl backup verify".
      - alert: FerrodBackupHasOtherLines
        expr: max by (job) (ferrod_backup_other_lines) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The bucket of {{ $labels.job }} has another history with its cluster ID
          description: The cluster has started without its data, or a copy, twin or drill uses its URL. A restore must choose. See "ferroctl backup list".
      - alert: FerrodContinuousBackupNotShipped
        expr: max by (job) (ferrod_backup_enabled) == 1 unless max by (job) (ferrod_backup_shipping) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: No member of {{ $labels.job }} ships the log to the bucket
          description: There is no leader, or it was started without --backup-url. Set the flag on all members.
      - alert: FerrodNoRestorableWindow
        # Choose a time in which a full backup of your data is uploaded.
        expr: max by (job) (ferrod_backup_window_end_revision) == 0 and max by (job) (ferrod_backup_shipping) == 1
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: The current writes of {{ $labels.job }} cannot be restored from the bucket
          description: The full backup that begins a window is missing, or the window has failed its check. The log of the leader and the dashboard have the reason.
      - alert: FerrodAuditLogHasGaps
        expr: increase(ferrod_audit_lost_records_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: The audit log of {{ $labels.instance }} has lost {{ $value }} records
          description: Its disk is full or too slow.
