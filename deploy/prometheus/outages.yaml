# Tests of the alerts for refused writes: `promtool test rules outages.yaml`. Each outage begins just after the scrape at 1m.
rule_files: [alerts.yaml]
evaluation_interval: 5s
tests:
  - name: an idle cluster with a single write that timed out
    interval: 15s
    input_series:
      - {series: 'etcd_server_has_leader{job="ferrod", instance="m1"}', values: 1x20}
      - {series: 'ferrod_server_writes_refused{job="ferrod", instance="m1", cause="no_leader"}', values: 0x20}
      - {series: 'etcd_server_proposals_failed_total{job="ferrod", instance="m1"}', values: 0x4 1x15}
      - {series: 'etcd_debugging_mvcc_current_revision{job="ferrod", instance="m1"}', values: 7x20}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[5m])', eval_time: 5m, exp_samples: []}

  - name: a busy cluster in which some writes time out
    interval: 15s
    input_series:
      - {series: 'etcd_server_has_leader{job="ferrod", instance="m1"}', values: 1x20}
      - {series: 'etcd_server_proposals_failed_total{job="ferrod", instance="m1"}', values: 0+1x20}
      - {series: 'etcd_debugging_mvcc_current_revision{job="ferrod", instance="m1"}', values: 7+9x20}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[5m])', eval_time: 5m, exp_samples: []}

  - name: an election, beside an etcd that still counts a disarmed alarm
    interval: 15s
    input_series:
      - {series: 'etcd_debugging_server_alarms{job="ferrod", instance="m2", alarm_type="NOSPACE"}', values: 0x4 1x15}
      - {series: 'etcd_server_has_leader{job="ferrod", instance="m1"}', values: 1x4 0 1x14}
      - {series: 'ferrod_server_writes_refused{job="ferrod", instance="m1", cause="no_leader"}', values: 0x4 1 0x14}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[5m])', eval_time: 5m, exp_samples: []}

  - name: one member restarts slowly
    interval: 15s
    input_series:
      - {series: 'etcd_server_has_leader{job="ferrod", instance="m1"}', values: 1x20}
      - {series: 'etcd_server_has_leader{job="ferrod", instance="m2"}', values: 1x20}
      - {series: 'up{job="ferrod", instance="m3"}', values: 1x4 0x3 1x11}
      - {series: 'ferrod_server_writes_refused{job="ferrod", instance="m3", cause="starting"}', values: _x9 1x5 0x5}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[5m])', eval_time: 5m, exp_samples: []}

  - name: an alarm
    interval: 15s
    input_series:
      - {series: 'etcd_server_has_leader{job="ferrod", instance="m1"}', values: 1x20}
      - {series: 'ferrod_server_writes_refused{job="ferrod", instance="m1", cause="alarm_nospace"}', values: 0x4 1x15}
      - {series: 'etcd_debugging_server_alarms{job="ferrod", instance="m1", alarm_type="NOSPACE"}', values: 0x4 1x15}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="FerrodWritesRefused"}', value: 1}
          - {labels: '{alertname="FerrodAlarm"}', value: 1}

  - name: an alarm beside an etcd that has restarted and does not show it
    interval: 15s
    input_series:
      - {series: 'etcd_server_has_leader{job="ferrod", instance="m1"}', values: 1x20}
      - {series: 'etcd_server_has_leader{job="ferrod", instance="m2"}', values: 1x20}
      - {series: 'ferrod_server_writes_refused{job="ferrod", instance="m1", cause="alarm_corrupt"}', values: 0x4 1x15}
      - {series: 'etcd_debugging_server_alarms{job="ferrod", instance="m1", alarm_type="CORRUPT"}', values: 0x4 1x15}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="FerrodAlarm"}', value: 1}

  - name: all members wait without data
    interval: 15s
    input_series:
      - {series: 'ferrod_server_writes_refused{job="ferrod", instance="m1", cause="waiting"}', values: 1x20}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="FerrodWritesRefused"}', value: 1}
          - {labels: '{alertname="FerrodMemberNotServing"}', value: 1}

  - name: no quorum
    interval: 15s
    input_series:
      - {series: 'etcd_server_has_leader{job="ferrod", instance="m1"}', values: 1x4 0x15}
      - {series: 'up{job="ferrod", instance="m2"}', values: 1x4 0x15}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="FerrodWritesRefused"}', value: 1}

  - name: no member has ever answered
    interval: 15s
    input_series:
      - {series: 'up{job="ferrod", instance="m1"}', values: 0x20}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="FerrodWritesRefused"}', value: 1}

  - name: all targets are gone
    interval: 15s
    input_series:
      - {series: 'etcd_server_has_leader{job="ferrod", instance="m1"}', values: 1x4 stale}
      - {series: 'up{job="ferrod", instance="m1"}', values: 1x4 stale}
      - {series: 'ferrod_server_recovering{job="ferrod", instance="m1"}', values: 0x4 stale}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="FerrodWritesRefused"}', value: 1}

  - name: a crash loop
    interval: 15s
    input_series:
      - {series: 'up{job="ferrod", instance="m1"}', values: 1x4 0 1 0 1 0}
      - {series: 'etcd_server_has_leader{job="ferrod", instance="m1"}', values: 1x4 stale 1 stale 1 stale}
      - {series: 'ferrod_server_writes_refused{job="ferrod", instance="m1", cause="starting"}', values: 0x4 stale 1 stale 1 stale}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="FerrodWritesRefused"}', value: 1}

  - name: all voters are fenced or recovering
    interval: 15s
    input_series:
      - {series: 'etcd_server_has_leader{job="ferrod", instance="m1"}', values: 1x20}
      - {series: 'ferrod_server_writes_refused{job="ferrod", instance="m1", cause="recovering"}', values: 0x4 1x15}
      - {series: 'ferrod_server_recovering{job="ferrod", instance="m2"}', values: 1x20}
      - {series: 'etcd_server_has_leader{job="ferrod", instance="m3"}', values: 1x20}
      - {series: 'etcd_server_is_learner{job="ferrod", instance="m3"}', values: 1x20}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="FerrodWritesRefused"}', value: 1}

  - name: only the leader knows that it commits nothing
    interval: 15s
    input_series:
      - {series: 'etcd_server_has_leader{job="ferrod", instance="m1"}', values: 1x20}
      - {series: 'etcd_server_has_leader{job="ferrod", instance="m2"}', values: 1x20}
      - {series: 'ferrod_server_writes_refused{job="ferrod", instance="m1", cause="not_committing"}', values: 0x5 1x14}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="FerrodMemberStuck"}', value: 1}

  - name: writes time out for no known cause
    interval: 15s
    input_series:
      - {series: 'etcd_server_has_leader{job="ferrod", instance="m1"}', values: 1x20}
      - {series: 'etcd_server_proposals_failed_total{job="ferrod", instance="m1"}', values: 0x5 1+1x14}
      - {series: 'etcd_debugging_mvcc_current_revision{job="ferrod", instance="m1"}', values: 7x20}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="FerrodWritesRefused"}', value: 1}

  - name: an alarm, and every other scrape fails
    interval: 15s
    input_series:
      - {series: 'etcd_server_has_leader{job="ferrod", instance="m2"}', values: 1x50}
      - {series: 'up{job="ferrod", instance="m1"}', values: 1x5 0 1 0 1}
      - {series: 'ferrod_server_writes_refused{job="ferrod", instance="m1", cause="alarm_nospace"}', values: 0x4 1 stale 1 stale 1}
      - {series: 'etcd_debugging_server_alarms{job="ferrod", instance="m1", alarm_type="NOSPACE"}', values: 0x4 1 stale 1 stale 1}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="FerrodAlarm"}', value: 1}

  - name: a stuck member, and every other scrape fails
    interval: 15s
    input_series:
      - {series: 'etcd_server_has_leader{job="ferrod", instance="m2"}', values: 1x50}
      - {series: 'up{job="ferrod", instance="m1"}', values: 1x5 0 1 0 1}
      - {series: 'ferrod_server_writes_refused{job="ferrod", instance="m1", cause="not_applying"}', values: 0x4 1 stale 1 stale 1}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="FerrodMemberStuck"}', value: 1}

  - name: writes time out, and every other scrape fails
    interval: 15s
    input_series:
      - {series: 'etcd_server_has_leader{job="ferrod", instance="m2"}', values: 1x50}
      - {series: 'up{job="ferrod", instance="m1"}', values: 1x5 0 1 0 1}
      - {series: 'etcd_server_proposals_failed_total{job="ferrod", instance="m1"}', values: 0x4 1 stale 3 stale 5}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="FerrodWritesRefused"}', value: 1}

  - name: long outages of one member outlast a failed scrape
    interval: 15s
    input_series:
      - {series: 'etcd_server_has_leader{job="ferrod", instance="m2"}', values: 1x50}
      - {series: 'ferrod_server_writes_refused{job="ferrod", instance="m1", cause="recovering"}', values: 1x43 stale 1}
      - {series: 'ferrod_server_recovering{job="ferrod", instance="m1"}', values: 1x43 stale 1}
      - {series: 'etcd_server_has_leader{job="ferrod", instance="m1"}', values: 0x43 stale 0}
      - {series: 'ferrod_disk_full{job="ferrod", instance="m1"}', values: 1x43 stale 1}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="FerrodMemberNotServing"}', value: 1}
          - {labels: '{alertname="FerrodRecovering"}', value: 1}
          - {labels: '{alertname="FerrodNoLeader"}', value: 1}
          - {labels: '{alertname="FerrodDiskFull"}', value: 1}

  - name: an etcd member differs, and another one seemed to for a moment
    interval: 15s
    input_series:
      - {series: 'etcd_server_has_leader{job="ferrod", instance="m2"}', values: 1x50}
      - {series: 'ferrod_server_etcd_member_differs{job="ferrod", instance="m1", member="a"}', values: 1x20}
      - {series: 'ferrod_server_etcd_member_differs{job="ferrod", instance="m1", member="b"}', values: 1 stale}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - {labels: '{alertname="FerrodEtcdMemberDiffers"}', value: 1}
