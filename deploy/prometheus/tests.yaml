# Tests of the alerts: `promtool test rules tests.yaml`.
rule_files: [alerts.yaml]
evaluation_interval: 5m
tests:
  # A new, healthy cluster, which has no backup yet and no certificates.
  - interval: 1m
    input_series:
      - {series: 'up{job="ferrod", instance="m1"}', values: 1x60}
      - {series: 'etcd_server_has_leader{job="ferrod", instance="m1"}', values: 1x60}
      - {series: 'etcd_server_leader_changes_seen_total{job="ferrod", instance="m1"}', values: 1x60}
      - {series: 'etcd_server_proposals_failed_total{job="ferrod", instance="m1"}', values: 0x60}
      - {series: 'ferrod_backup_last_success_timestamp_seconds{job="ferrod", instance="m1"}', values: 0x60}
      - {series: 'ferrod_server_tls_certificate_expiry_timestamp_seconds{job="ferrod", instance="m1"}', values: 0x60}
      - {series: 'ferrod_disk_full{job="ferrod", instance="m1"}', values: 0x60}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 1h, exp_samples: []}

  # m2 has been down since the first minute, and m1 has lost its leader.
  - interval: 1m
    input_series:
      - {series: 'up{job="ferrod", instance="m1"}', values: 1x20}
      - {series: 'up{job="ferrod", instance="m2"}', values: 1 0x20}
      - {series: 'etcd_server_has_leader{job="ferrod", instance="m1"}', values: 1 0x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - labels: ALERTS{alertname="FerrodMemberDown", alertstate="firing", instance="m2", job="ferrod", severity="warning"}
            value: 1
          - labels: ALERTS{alertname="FerrodWritesRefused", alertstate="firing", job="ferrod", severity="critical"}
            value: 1
          - labels: ALERTS{alertname="FerrodNoLeader", alertstate="firing", instance="m1", job="ferrod", severity="critical"}
            value: 1

  # The leadership moved, and m2 goes on with the backups: the old ones of m1 do not matter.
  - interval: 1m
    input_series:
      - {series: 'ferrod_backup_last_success_timestamp_seconds{job="ferrod", instance="m1"}', values: 3600x3600}
      - {series: 'ferrod_backup_last_success_timestamp_seconds{job="ferrod", instance="m2"}', values: 3600x600 36000x3000}
    alert_rule_test:
      - {alertname: FerrodNoRecentBackup, eval_time: 50h, exp_alerts: []}
      - alertname: FerrodNoRecentBackup
        eval_time: 59h
        exp_alerts:
          - exp_labels: {job: ferrod, severity: warning}
            exp_annotations:
              summary: The newest backup of ferrod is 2d 1h 0m 0s old
              description: The log of the leader has the reason, as "failed to write a backup". Without --backup-dir there are none.

  # One cluster never writes a backup, and another writes its first one after 49 hours.
  - interval: 1m
    input_series:
      - {series: 'ferrod_backup_last_success_timestamp_seconds{job="ferrod", instance="m1"}', values: 0x3100}
      - {series: 'ferrod_backup_last_success_timestamp_seconds{job="ferrod-2", instance="m1"}', values: 0x2940 176400x160}
    alert_rule_test:
      - {alertname: FerrodNoRecentBackup, eval_time: 47h, exp_alerts: []}
      - alertname: FerrodNoRecentBackup
        eval_time: 50h
        exp_alerts:
          - exp_labels: {job: ferrod, severity: warning}
            exp_annotations:
              summary: ferrod has no backup
              description: The log of the leader has the reason, as "failed to write a backup". Without --backup-dir there are none.

  # A cluster without --backup-url.
  - interval: 1m
    input_series:
      - {series: 'ferrod_backup_enabled{job="ferrod", instance="m1"}', values: 0x60}
      - {series: 'ferrod_backup_shipping{job="ferrod", instance="m1"}', values: 0x60}
      - {series: 'ferrod_backup_lag_seconds{job="ferrod", instance="m1"}', values: 0x60}
      - {series: 'ferrod_backup_window_end_revision{job="ferrod", instance="m1"}', values: 0x60}
      - {series: 'ferrod_backup_upload_failures_total{job="ferrod", instance="m1"}', values: 0x60}
      - {series: 'ferrod_backup_gaps_total{job="ferrod", instance="m1"}', values: 0x60}
      - {series: 'ferrod_backup_error{job="ferrod", instance="m1", cause="unreachable"}', values: 0x60}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 1h, exp_samples: []}

  # A cluster with a bucket and without --backup-dir is idle for days. m1 ships.
  - interval: 1m
    input_series:
      - {series: 'ferrod_backup_enabled{job="ferrod", instance="m1"}', values: 1x3100}
      - {series: 'ferrod_backup_shipping{job="ferrod", instance="m1"}', values: 1x3100}
      - {series: 'ferrod_backup_lag_seconds{job="ferrod", instance="m1"}', values: 0x3100}
      - {series: 'ferrod_backup_window_end_revision{job="ferrod", instance="m1"}', values: 1x3100}
      - {series: 'ferrod_backup_window_end_timestamp_seconds{job="ferrod", instance="m1"}', values: 5x3100}
      - {series: 'ferrod_backup_last_success_timestamp_seconds{job="ferrod", instance="m1"}', values: 0x3100}
      - {series: 'ferrod_backup_failures_total{job="ferrod", instance="m1"}', values: 0x3100}
      - {series: 'ferrod_backup_enabled{job="ferrod", instance="m2"}', values: 1x3100}
      - {series: 'ferrod_backup_shipping{job="ferrod", instance="m2"}', values: 0x3100}
      - {series: 'ferrod_backup_window_end_revision{job="ferrod", instance="m2"}', values: 0x3100}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 50h, exp_samples: []}

  # A bucket does not hide that the backups in --backup-dir have stopped.
  - interval: 1m
    input_series:
      - {series: 'ferrod_backup_enabled{job="ferrod", instance="m1"}', values: 1x3100}
      - {series: 'ferrod_backup_shipping{job="ferrod", instance="m1"}', values: 1x3100}
      - {series: 'ferrod_backup_last_success_timestamp_seconds{job="ferrod", instance="m1"}', values: 60x3100}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 50h
        exp_samples:
          - labels: ALERTS{alertname="FerrodNoRecentBackup", alertstate="firing", job="ferrod", severity="warning"}
            value: 1

  # One upload fails, and later m2 takes over.
  - interval: 1m
    input_series:
      - {series: 'ferrod_backup_enabled{job="ferrod", instance="m1"}', values: 1x40}
      - {series: 'ferrod_backup_enabled{job="ferrod", instance="m2"}', values: 1x40}
      - {series: 'ferrod_backup_shipping{job="ferrod", instance="m1"}', values: 1x19 0x21}
      - {series: 'ferrod_backup_shipping{job="ferrod", instance="m2"}', values: 0x20 1x20}
      - {series: 'ferrod_backup_window_end_revision{job="ferrod", instance="m1"}', values: 9x19 0x21}
      - {series: 'ferrod_backup_window_end_revision{job="ferrod", instance="m2"}', values: 0x21 9x19}
      - {series: 'ferrod_backup_upload_failures_total{job="ferrod", instance="m1"}', values: 0x4 1x36}
      - {series: 'ferrod_backup_error{job="ferrod", instance="m1", cause="unreachable"}', values: 0x4 1 0x35}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: []}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 15m, exp_samples: []}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 25m, exp_samples: []}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 40m, exp_samples: []}

  # The bucket is away from minute 10 to 50, with two causes in turn. The buffer overflows in minute 28.
  - interval: 1m
    input_series:
      - {series: 'ferrod_backup_enabled{job="ferrod", instance="m1"}', values: 1x120}
      - {series: 'ferrod_backup_shipping{job="ferrod", instance="m1"}', values: 1x120}
      - {series: 'ferrod_backup_lag_seconds{job="ferrod", instance="m1"}', values: 0x9 0+60x40 0x70}
      - {series: 'ferrod_backup_error{job="ferrod", instance="m1", cause="unreachable"}', values: 0x9 1x7 0x32 0x70}
      - {series: 'ferrod_backup_error{job="ferrod", instance="m1", cause="denied"}', values: 0x17 1x32 0x70}
      - {series: 'ferrod_backup_gaps_total{job="ferrod", instance="m1"}', values: 0x27 1x93}
      - {series: 'ferrod_backup_window_end_revision{job="ferrod", instance="m1"}', values: 9x27 0x22 99x70}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - labels: ALERTS{alertname="FerrodContinuousBackupLags", alertstate="firing", job="ferrod", severity="warning"}
            value: 1
          - labels: ALERTS{alertname="FerrodContinuousBackupFails", alertstate="firing", instance="m1", job="ferrod", severity="warning"}
            value: 1
      - expr: ALERTS{alertstate="firing"}
        eval_time: 45m
        exp_samples:
          - labels: ALERTS{alertname="FerrodContinuousBackupLags", alertstate="firing", job="ferrod", severity="warning"}
            value: 1
          - labels: ALERTS{alertname="FerrodContinuousBackupFails", alertstate="firing", instance="m1", job="ferrod", severity="warning"}
            value: 1
          - labels: ALERTS{alertname="FerrodContinuousBackupHasGap", alertstate="firing", instance="m1", job="ferrod", severity="warning"}
            value: 1
          - labels: ALERTS{alertname="FerrodNoRestorableWindow", alertstate="firing", job="ferrod", severity="critical"}
            value: 1
      - expr: ALERTS{alertstate="firing"}
        eval_time: 55m
        exp_samples:
          - labels: ALERTS{alertname="FerrodContinuousBackupHasGap", alertstate="firing", instance="m1", job="ferrod", severity="warning"}
            value: 1
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2h, exp_samples: []}

  # Uploads keep failing, but each succeeds when it is repeated.
  - interval: 1m
    input_series:
      - {series: 'ferrod_backup_upload_failures_total{job="ferrod", instance="m1"}', values: 0+1x20}
      - {series: 'ferrod_backup_error{job="ferrod", instance="m1", cause="unreachable"}', values: 0x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - labels: ALERTS{alertname="FerrodContinuousBackupFails", alertstate="firing", instance="m1", job="ferrod", severity="warning"}
            value: 1

  # The log may be ten minutes behind, and falls further behind.
  - interval: 1m
    input_series:
      - {series: 'ferrod_backup_max_lag_seconds{job="ferrod", instance="m1"}', values: 600x30}
      - {series: 'ferrod_backup_lag_seconds{job="ferrod", instance="m1"}', values: 0+60x30}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 15m, exp_samples: []}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - labels: ALERTS{alertname="FerrodContinuousBackupLags", alertstate="firing", job="ferrod", severity="warning"}
            value: 1

  # Damage is found in minute 70, and again right after a restart in minute 150.
  - interval: 1m
    input_series:
      - {series: 'ferrod_backup_defects_total{job="ferrod", instance="m1"}', values: 0x69 1x170}
      - {series: 'process_start_time_seconds{job="ferrod", instance="m1"}', values: 0x149 9000x90}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 30m, exp_samples: []}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 71m
        exp_samples:
          - labels: ALERTS{alertname="FerrodContinuousBackupWasDamaged", alertstate="firing", instance="m1", job="ferrod", severity="warning"}
            value: 1
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 140m, exp_samples: []}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 151m
        exp_samples:
          - labels: ALERTS{alertname="FerrodContinuousBackupWasDamaged", alertstate="firing", instance="m1", job="ferrod", severity="warning"}
            value: 1
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 220m, exp_samples: []}

  # The checks of m1 stop after an hour. m2 does not ship.
  - interval: 1m
    input_series:
      - {series: 'ferrod_backup_checked_timestamp_seconds{job="ferrod", instance="m1"}', values: 0+60x60 3600x400}
      - {series: 'ferrod_backup_checked_timestamp_seconds{job="ferrod", instance="m2"}', values: 0x460}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 410m, exp_samples: []}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 430m
        exp_samples:
          - labels: ALERTS{alertname="FerrodContinuousBackupNotChecked", alertstate="firing", job="ferrod", severity="warning"}
            value: 1

  # A copy writes to the same URL in minute 10, and its history is retired in minute 20.
  - interval: 1m
    input_series:
      - {series: 'ferrod_backup_other_lines{job="ferrod", instance="m1"}', values: 0x9 1x9 0x10}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 9m, exp_samples: []}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - labels: ALERTS{alertname="FerrodBackupHasOtherLines", alertstate="firing", job="ferrod", severity="critical"}
            value: 1
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 25m, exp_samples: []}

  # The leader m2 was started without --backup-url.
  - interval: 1m
    input_series:
      - {series: 'ferrod_backup_enabled{job="ferrod", instance="m1"}', values: 1x20}
      - {series: 'ferrod_backup_shipping{job="ferrod", instance="m1"}', values: 0x20}
      - {series: 'ferrod_backup_window_end_revision{job="ferrod", instance="m1"}', values: 0x20}
      - {series: 'ferrod_backup_enabled{job="ferrod", instance="m2"}', values: 0x20}
      - {series: 'ferrod_backup_shipping{job="ferrod", instance="m2"}', values: 0x20}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - labels: ALERTS{alertname="FerrodContinuousBackupNotShipped", alertstate="firing", job="ferrod", severity="critical"}
            value: 1

  # m1 looked at its files between the copies of certificate and key. m2 got the wrong key.
  - interval: 1m
    input_series:
      - {series: 'ferrod_server_tls_files_outdated{job="ferrod", instance="m1"}', values: 0x9 1 0x20}
      - {series: 'ferrod_server_tls_files_outdated{job="ferrod", instance="m2"}', values: 0x9 1x21}
    alert_rule_test:
      - alertname: FerrodCertificateNotLoaded
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: ferrod, instance: m2, severity: warning}
            exp_annotations:
              summary: m2 cannot use a renewed certificate
              description: It continues with the old one until that expires. Its log has the reason.

  # Certificates that expire in 8 days, and 2 days later in 6.
  - interval: 1h
    input_series:
      - {series: 'ferrod_server_tls_certificate_expiry_timestamp_seconds{job="ferrod", instance="m1"}', values: 691200x50}
    alert_rule_test:
      - {alertname: FerrodCertificateExpires, eval_time: 1h, exp_alerts: []}
      - alertname: FerrodCertificateExpires
        eval_time: 48h
        exp_alerts:
          - exp_labels: {job: ferrod, instance: m1, severity: warning}
            exp_annotations:
              summary: A certificate of m1 expires within a week
              description: Replace the file. A restart is not necessary.

  # m1 is flooded with writes. m2 has had one burst, and a few slow lists among its quick ones.
  - interval: 1m
    input_series:
      - {series: 'ferrod_refused_total{job="ferrod", instance="m1", reason="deadline"}', values: 0+60x30}
      - {series: 'ferrod_queue_wait_seconds_sum{job="ferrod", instance="m1", kind="write"}', values: 0+1200x30}
      - {series: 'ferrod_queue_wait_seconds_count{job="ferrod", instance="m1", kind="write"}', values: 0+600x30}
      - {series: 'ferrod_refused_total{job="ferrod", instance="m2", reason="queue_full"}', values: 0x23 500x7}
      - {series: 'ferrod_queue_wait_seconds_sum{job="ferrod", instance="m2", kind="list"}', values: 0+6x30}
      - {series: 'ferrod_queue_wait_seconds_count{job="ferrod", instance="m2", kind="list"}', values: 0+3x30}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 25m
        exp_samples:
          - labels: ALERTS{alertname="FerrodOverloaded", alertstate="firing", instance="m1", job="ferrod", severity="warning"}
            value: 1
          - labels: ALERTS{alertname="FerrodLongQueue", alertstate="firing", instance="m1", job="ferrod", kind="write", severity="warning"}
            value: 1

  # Events run away, and a compaction has just lowered their usage. m2 has little memory, and m3 no quota for it.
  - interval: 1m
    input_series:
      - {series: 'ferrod_prefix_quota_used_ratio{job="ferrod", instance="m1", rule="/registry/*/"}', values: 0.5x10 0.9x7 0.6x20}
      - {series: 'ferrod_prefix_quota_used_ratio{job="ferrod", instance="m1", rule="/registry/pods/"}', values: 0.7x40}
      - {series: 'ferrod_refused_total{job="ferrod", instance="m1", reason="prefix_quota"}', values: 0x10 1+1x7 8x20}
      - {series: 'ferrod_refused_total{job="ferrod", instance="m1", reason="memory_quota"}', values: 0x40}
      - {series: 'ferrod_memory_quota_used_bytes{job="ferrod", instance="m2"}', values: 50x10 85x9 50x20}
      - {series: 'ferrod_memory_quota_bytes{job="ferrod", instance="m2"}', values: 100x40}
      - {series: 'ferrod_memory_quota_used_bytes{job="ferrod", instance="m3"}', values: 50x10 85x9 50x20}
      - {series: 'ferrod_memory_quota_bytes{job="ferrod", instance="m3"}', values: 0x40}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 10m, exp_samples: []}
      - expr: ALERTS
        eval_time: 20m
        exp_samples:
          - labels: ALERTS{alertname="FerrodPrefixQuotaNearlyUsed", alertstate="firing", job="ferrod", rule="/registry/*/", severity="warning"}
            value: 1
          - labels: ALERTS{alertname="FerrodMemoryQuotaNearlyUsed", alertstate="firing", instance="m2", job="ferrod", severity="warning"}
            value: 1
          - labels: ALERTS{alertname="FerrodQuotaRefusesWrites", alertstate="firing", job="ferrod", reason="prefix_quota", severity="critical"}
            value: 1
      - {expr: ALERTS, eval_time: 35m, exp_samples: []}

  - name: the files differ across a change of the leader, and another cluster is paused
    interval: 1m
    input_series:
      - {series: 'ferrod_autopilot_blocked{job="ferrod", instance="m1", reason="files-differ"}', values: 1x3 0x10}
      - {series: 'ferrod_autopilot_blocked{job="ferrod", instance="m2", reason="files-differ"}', values: 0x3 1x3 0x6}
      - {series: 'ferrod_autopilot_blocked{job="ferrod-2", instance="n1", reason="paused"}', values: 1x14}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 4m, exp_samples: []}
      - expr: ALERTS
        eval_time: 6m
        exp_samples:
          - labels: ALERTS{alertname="FerrodAutopilotBlocked", alertstate="firing", job="ferrod", reason="files-differ", severity="warning"}
            value: 1
      - {expr: ALERTS, eval_time: 10m, exp_samples: []}

  - name: a member is replaced, and a listed one never starts
    interval: 1m
    input_series:
      - {series: 'ferrod_autopilot_recent_replacements{job="ferrod", instance="m1"}', values: 1x9 0x30}
      - {series: 'ferrod_autopilot_differences{job="ferrod", instance="m1"}', values: 1x40}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
        exp_samples:
          - labels: ALERTS{alertname="FerrodMemberReplaced", alertstate="firing", job="ferrod", severity="warning"}
            value: 1
      - expr: ALERTS
        eval_time: 35m
        exp_samples:
          - labels: ALERTS{alertname="FerrodMembersDiffer", alertstate="firing", job="ferrod", severity="warning"}
            value: 1
