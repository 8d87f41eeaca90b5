# Input for `promtool test rules`.
rule_files: [../../packaging/monitoring/alerts.yml]
evaluation_interval: 1m
tests:
  - name: brief outages, a busy queue and two aborted launches seen by two replicas fire nothing
    interval: 1m
    input_series:
      - series: up{job="muster"}
        values: 1x60
      - series: muster_coordinator_check_ok{check="disk"}
        values: 1x55 0 0 1 0 0
      - series: muster_coordinator_http_request_duration_seconds_count{status="200"}
        values: 0+100x60
      - series: muster_coordinator_http_request_duration_seconds_count{status="500"}
        values: 0+1x60
      - series: muster_coordinator_sign_ins_total{outcome="limited"}
        values: 500+1x60
      - series: muster_coordinator_claims_refused_total{reason="unknown"}
        values: 500+1x60
      - series: muster_omitted_resources{kind="cluster"}
        values: 0x60
      - series: muster_cloud_up{cloud="cld_1",owner="alice",instance="a"}
        values: 1x55 0x4
      - series: muster_cloud_up{cloud="cld_1",owner="alice",instance="b"}
        values: 1x55 0x4
      - series: muster_cloud_problems{cloud="cld_1",owner="alice"}
        values: 0x60
      - series: muster_cluster_state{cluster="clu_1",owner="alice",state="ready"}
        values: 1x60
      - series: muster_cluster_machine_conditions{cluster="clu_1",owner="alice",condition="backup-scheduled"}
        values: 1x60
      - series: muster_launches_total{outcome="aborted",instance="a"}
        values: 0x40 2x19
      - series: muster_launches_total{outcome="aborted",instance="b"}
        values: 0x40 2x19
      - series: muster_applies_total{kind="cluster",outcome="configured"}
        values: 0+9x60
      - series: muster_applies_total{kind="cluster",outcome="failed"}
        values: 0+1x60
      - series: muster_cluster_queue_demand_machines{cluster="clu_1",owner="alice"}
        values: 40x60
      - series: muster_cluster_desired_machines{cluster="clu_1",owner="alice"}
        values: 10x60
      - series: muster_cluster_machines{cluster="clu_1",owner="alice",state="ready"}
        values: 10x60
      - series: muster_cluster_budget_used_ratio{cluster="clu_1",owner="alice"}
        values: 0.79x60
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: []

  - name: each lasting problem fires once
    interval: 1m
    input_series:
      - series: up{job="muster"}
        values: 0x60
      - series: muster_coordinator_check_ok{check="disk"}
        values: 0x60
      - series: muster_coordinator_http_request_duration_seconds_count{status="200"}
        values: 0+100x60
      - series: muster_coordinator_http_request_duration_seconds_count{status="500"}
        values: 0+10x60
      - series: muster_coordinator_sign_ins_total{outcome="limited"}
        values: 0+5x60
      - series: muster_coordinator_claims_refused_total{reason="unknown"}
        values: 0+5x60
      - series: muster_omitted_resources{kind="cluster"}
        values: 1x60
      - series: muster_cloud_up{cloud="cld_1",owner="alice",instance="a"}
        values: 0x60
      - series: muster_cloud_up{cloud="cld_1",owner="alice",instance="b"}
        values: 0x60
      - series: muster_cloud_problems{cloud="cld_1",owner="alice"}
        values: 1x60
      - series: muster_cluster_state{cluster="clu_1",owner="alice",state="degraded"}
        values: 1x54 stale
      - series: muster_cluster_state{cluster="clu_1",owner="alice",state="failed"}
        values: _x55 1x5
      - series: muster_cluster_machine_conditions{cluster="clu_1",owner="alice",condition="delete-failing"}
        values: 1x60
      - series: muster_launches_total{outcome="aborted",instance="a"}
        values: 0+1x60
      - series: muster_launches_total{outcome="aborted",instance="b"}
        values: 0+1x60
      - series: muster_applies_total{kind="cluster",outcome="configured"}
        values: 0+1x60
      - series: muster_applies_total{kind="cluster",outcome="failed"}
        values: 0+1x60
      - series: muster_cluster_queue_demand_machines{cluster="clu_1",owner="alice"}
        values: 40x60
      - series: muster_cluster_desired_machines{cluster="clu_1",owner="alice"}
        values: 10x60
      - series: muster_cluster_machines{cluster="clu_1",owner="alice",state="ready"}
        values: 1x60
      - series: muster_cluster_budget_used_ratio{cluster="clu_1",owner="alice"}
        values: 0.8x60
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples:
          - { labels: '{alertname="MusterCoordinatorDown"}', value: 1 }
          - { labels: '{alertname="MusterHealthCheckFailing"}', value: 1 }
          - { labels: '{alertname="MusterServerErrors"}', value: 1 }
          - { labels: '{alertname="MusterPasswordGuessing"}', value: 1 }
          - { labels: '{alertname="MusterPinGuessing"}', value: 1 }
          - { labels: '{alertname="MusterMetricsIncomplete"}', value: 1 }
          - { labels: '{alertname="MusterCloudAgentOffline"}', value: 1 }
          - { labels: '{alertname="MusterCloudProblem"}', value: 1 }
          - { labels: '{alertname="MusterClusterUnhealthy"}', value: 1 }
          - { labels: '{alertname="MusterMachineOperationFailing"}', value: 1 }
          - { labels: '{alertname="MusterLaunchesFailing"}', value: 1 }
          - { labels: '{alertname="MusterAppliesFailing"}', value: 1 }
          - { labels: '{alertname="MusterQueueStarved"}', value: 1 }
          - { labels: '{alertname="MusterBudgetNearlySpent"}', value: 1 }

  - name: a missing scrape job is noticed
    interval: 1m
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples:
          - { labels: '{alertname="MusterCoordinatorDown"}', value: 1 }
