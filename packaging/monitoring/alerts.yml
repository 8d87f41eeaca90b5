# Prometheus alert rules for Muster; see docs/guides/operating/monitoring.md.
# muster_coordinator_* describes one replica. The other metrics are the same on all replicas, so rules take their max.
groups:
  - name: muster
    rules:
      - alert: MusterCoordinatorDown
        expr: up{job="muster"} == 0 or absent(up{job="muster"})
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The coordinator cannot be scraped
          description: Check its service and its metrics-listen setting. Running clusters continue without it.

      - alert: MusterHealthCheckFailing
        expr: muster_coordinator_check_ok == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The {{ $labels.check }} check fails on {{ $labels.instance }}
          description: Run muster-coordinator doctor, and read the log.

      - alert: MusterServerErrors
        expr: |
          sum(rate(muster_coordinator_http_request_duration_seconds_count{status=~"5.."}[10m]))
            > 0.05 * sum(rate(muster_coordinator_http_request_duration_seconds_count[10m]))
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: More than 5% of requests fail
          description: Search the log for "request failed".

      - alert: MusterPasswordGuessing
        expr: sum(increase(muster_coordinator_sign_ins_total{outcome="limited"}[15m])) > 20
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Many sign-ins are being rate-limited
          description: Find the source in your proxy's log.

      - alert: MusterPinGuessing
        expr: sum(increase(muster_coordinator_claims_refused_total[15m])) > 20
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Many pairing PINs are being refused
          description: Find the source in your proxy's log.

      - alert: MusterMetricsIncomplete
        expr: max by (kind) (muster_omitted_resources) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Some {{ $labels.kind }}s are not monitored
          description: Only the oldest 500 have metrics. Have unused ones deleted.

      - alert: MusterCloudAgentOffline
        expr: max by (cloud, owner) (muster_cloud_up) == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Cloud {{ $labels.cloud }} of {{ $labels.owner }} is offline
          description: Its machines may still cost money. Run muster-cloud-agent doctor on the agent's host.

      - alert: MusterCloudProblem
        expr: max by (cloud, owner) (muster_cloud_problems) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Cloud {{ $labels.cloud }} of {{ $labels.owner }} reports a problem
          description: The Administration page shows the error code, and the owner can see the details.

      - alert: MusterClusterUnhealthy
        expr: max by (cluster, owner) (muster_cluster_state{state=~"degraded|failed|unreachable"}) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Cluster {{ $labels.cluster }} of {{ $labels.owner }} is unhealthy
          description: The cluster's page shows its owner the reason and the next step.

      - alert: MusterMachineOperationFailing
        expr: max by (cluster, owner, condition) (muster_cluster_machine_conditions{condition=~"launch-failed|delete-failing|backup-failing"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Cluster {{ $labels.cluster }} of {{ $labels.owner }} reports {{ $labels.condition }}
          description: The cluster's page shows its owner the error. Undeleted machines still cost money.

      - alert: MusterLaunchesFailing
        expr: |
          max(sum by (instance) (increase(muster_launches_total{outcome="aborted"}[30m]))) >= 3
          and max(sum by (instance) (increase(muster_launches_total{outcome="aborted"}[30m])))
            > 0.25 * max(sum by (instance) (increase(muster_launches_total[30m])))
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: More than 25% of launches end without a machine
          description: Check quotas, images, and the network between machines and their cloud agent.

      - alert: MusterAppliesFailing
        expr: |
          max(sum by (instance) (increase(muster_applies_total{outcome!="configured"}[30m]))) >= 3
          and max(sum by (instance) (increase(muster_applies_total{outcome!="configured"}[30m])))
            > 0.25 * max(sum by (instance) (increase(muster_applies_total[30m])))
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: More than 25% of applies fail
          description: Look for a common cause, such as a package mirror that is down.

      - alert: MusterQueueStarved
        expr: |
          max by (cluster, owner) (muster_cluster_queue_demand_machines) > 0
          and max by (cluster, owner) (muster_cluster_machines{state="ready"})
            < 0.5 * max by (cluster, owner) (muster_cluster_desired_machines)
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: Cluster {{ $labels.cluster }} of {{ $labels.owner }} has pending jobs and too few machines
          description: Fewer than half of the desired machines are ready. Check quotas and capacity.

      - alert: MusterBudgetNearlySpent
        expr: max by (cluster, owner) (muster_cluster_budget_used_ratio) >= 0.8
        for: 5m
        labels:
          severity: info
        annotations:
          summary: Cluster {{ $labels.cluster }} of {{ $labels.owner }} has used 80% of its budget
          description: No workers are launched once it is spent.
