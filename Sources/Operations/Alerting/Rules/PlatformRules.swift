import ApusDocuments

/// The platform's own rules. `apus rules show` prints them for a Prometheus.
enum PlatformRules {
    static let file = PolicyText(name: "built-in", text: text)

    private static let text = """
        groups:
        - name: apus-services
          rules:
          - alert: InstanceDown
            expr: up == 0 unless on (job, instance) apus_console_worker_info
            for: 1m
            labels: {severity: critical}
            annotations:
              summary: "{{ $labels.instance }} of {{ $labels.job }} sends no metrics."
          # A script or a consumer may have ended normally, which the console cannot always tell from a crash.
          - alert: InstanceDown
            expr: up == 0 and on (job, instance) apus_console_worker_info
            for: 1m
            labels: {severity: warning}
            annotations:
              summary: "{{ $labels.instance }} of {{ $labels.job }} sends no metrics."
          - alert: HighErrorRate
            expr: >-
              sum by (service) (rate(http_server_request_duration_seconds_count{
              status=~"5..", route!~"/livez|/readyz|/metrics"}[2m]))
              / sum by (service) (rate(http_server_request_duration_seconds_count{
              route!~"/livez|/readyz|/metrics"}[2m])) > 0.05
              or \(foreignErrorRate)
            for: 1m
            labels: {severity: critical}
            annotations:
              summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.service }} fail."
          - alert: HighCallErrorRate
            expr: >-
              sum by (service, peer) (rate(apus_client_call_duration_seconds_count{outcome="error"}[2m]))
              / sum by (service, peer) (rate(apus_client_call_duration_seconds_count[2m])) > 0.05
              or \(foreignCallErrorRate)
            for: 1m
            labels: {severity: warning}
            annotations:
              summary: >-
                {{ $value | humanizePercentage }} of the calls from {{ $labels.service }} to {{ $labels.peer }} fail.
          - alert: HighGatewayErrorRate
            expr: >-
              sum by (service) (rate(apus_gateway_requests_total{status=~"5.."}[2m]))
              / sum by (service) (rate(apus_gateway_requests_total[2m])) > 0.05
            for: 1m
            labels: {severity: critical}
            annotations:
              summary: >-
                {{ $value | humanizePercentage }} of the gateway's responses for {{ $labels.service }} are 5xx.
          - alert: SlowRequests
            expr: >-
              histogram_quantile(0.99,
              sum by (service, route, le) (rate(http_server_request_duration_seconds_bucket{
              service!="apus-dialects", route!=""}[5m]))) > 1
              or \(foreignLatency(of: "http", by: "route"))
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: >-
                One in a hundred requests to {{ $labels.route }} of {{ $labels.service }} takes more than
                {{ $value | humanizeDuration }}.
          - alert: SlowCalls
            expr: >-
              histogram_quantile(0.99,
              sum by (service, method, le) (rate(rpc_server_call_duration_seconds_bucket{method!=""}[5m]))) > 1
              or \(foreignLatency(of: "rpc", by: "method"))
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: "One in a hundred calls of {{ $labels.method }} takes more than {{ $value | humanizeDuration }}."
          # Half-open counts too: a breaker whose probes fail moves between the two.
          - alert: BreakerOpen
            expr: max by (job, policy) (apus_policy_breaker_state) > 0
            for: 1m
            labels: {severity: warning}
            annotations:
              summary: "The breaker of {{ $labels.policy }} in {{ $labels.job }} is not closed."
          - alert: TelemetryDropped
            expr: sum by (job, signal, reason) (rate(apus_telemetry_dropped_total[5m])) > 0
            for: 10m
            labels: {severity: warning}
            annotations:
              summary: "{{ $labels.job }} drops {{ $labels.signal }}: {{ $labels.reason }}."
        - name: apus-transactions
          rules:
          - alert: SagaParked
            expr: max by (job) (apus_saga_stuck) > 0
            for: 1m
            labels: {severity: critical}
            annotations:
              summary: "Parked sagas of {{ $labels.job }}, which need an operator: {{ $value }}."
          - alert: SagaOverdue
            expr: max by (job) (apus_saga_overdue) > 0
            for: 1m
            labels: {severity: critical}
            annotations:
              summary: "Sagas of {{ $labels.job }} whose compensation or confirmation keeps failing: {{ $value }}."
          - alert: WorkflowParked
            expr: max by (job) (apus_workflow_stuck) > 0
            for: 1m
            labels: {severity: critical}
            annotations:
              summary: "Parked jobs and workflows of {{ $labels.job }}, which need an operator: {{ $value }}."
          # The counter first appears at 1, which `increase` alone does not see.
          - alert: WorkflowFailed
            expr: >-
              max by (job, workflow) ((apus_workflow_total{outcome="failed"} unless apus_workflow_total offset 10m)
              or increase(apus_workflow_total{outcome="failed"}[10m])) > 0
            labels: {severity: warning}
            annotations:
              summary: "A run of {{ $labels.workflow }} in {{ $labels.job }} has failed."
          - alert: TransactionInDoubt
            expr: max by (job, database) (apus_two_phase_oldest_waiting_seconds) > 300
            labels: {severity: critical}
            annotations:
              summary: "A branch in {{ $labels.database }} has held its locks for {{ $value | humanizeDuration }}."
        - name: apus-messages
          rules:
          - alert: DeadLetters
            expr: max by (topic, group) (apus_messages_dead_letters) > 0
            labels: {severity: warning}
            annotations:
              summary: "Dead letters of {{ $labels.group }} in {{ $labels.topic }}: {{ $value }}."
          - alert: MessagesWaiting
            expr: sum by (topic, group, reason) (increase(apus_messages_postponed_total[2m])) > 0
            for: 3m
            labels: {severity: warning}
            annotations:
              summary: "Messages in {{ $labels.topic }} wait because {{ $labels.group }} cannot handle them ({{ $labels.reason }})."
          - alert: MessagesSetAside
            expr: sum by (job, topic) (increase(apus_outbox_set_aside_total[1h])) > 0
            for: 2h
            labels: {severity: warning}
            annotations:
              summary: "Messages for {{ $labels.topic }} pile up in {{ $labels.job }}, because nothing accepts them."
          - alert: QueueLag
            expr: max by (topic, group) (apus_messages_lag > 100 and deriv(apus_messages_lag[5m]) >= 0)
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: "{{ $labels.group }} is {{ $value }} messages behind in {{ $labels.topic }}, and does not catch up."
        - name: apus-data-loss
          rules:
          - alert: ShopAuditBreach
            expr: max by (job) (max_over_time(shop_audit_breaches[5m])) > 0
            labels: {severity: critical}
            annotations:
              summary: "The live audit of {{ $labels.job }} finds stock, orders and money inconsistent."
          # A counter appears with its first count, which `increase` does not see.
          - alert: TransactionBranchVanished
            expr: >-
              max by (job) ((apus_two_phase_vanished_total unless apus_two_phase_vanished_total offset 10m)
              or increase(apus_two_phase_vanished_total[10m])) > 0
            labels: {severity: critical}
            annotations:
              summary: "A prepared branch of {{ $labels.job }} was gone before its second phase."
          - alert: TransactionRecoveryFailing
            expr: max by (job) (apus_two_phase_recovery_failing) > 0
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: "The two-phase recovery of {{ $labels.job }} cannot reach a database."
          - alert: WorkflowOverdue
            expr: max by (job) (apus_workflow_overdue) > 0
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: "Workflows of {{ $labels.job }} are due, and no worker claims them."
          - alert: WorkflowSignalsDropped
            expr: >-
              max by (job) ((apus_workflow_dropped_signals_total unless apus_workflow_dropped_signals_total offset 10m)
              or increase(apus_workflow_dropped_signals_total[10m])) > 0
            labels: {severity: warning}
            annotations:
              summary: "A workflow of {{ $labels.job }} ended without consuming all its signals."
          - alert: ConsoleTelemetryDropped
            expr: >-
              max by (job) ((apus_console_dropped_total{reason!="truncated"} unless apus_console_dropped_total offset 10m)
              or increase(apus_console_dropped_total{reason!="truncated"}[10m])) > 0
            labels: {severity: warning}
            annotations:
              summary: "{{ $labels.job }} drops telemetry that it has received."
          - alert: AccessLogDropped
            expr: >-
              max by (job) ((apus_gateway_access_log_dropped_total unless apus_gateway_access_log_dropped_total offset 10m)
              or increase(apus_gateway_access_log_dropped_total[10m])) > 0
            labels: {severity: warning}
            annotations:
              summary: "{{ $labels.job }} drops lines of its access log."
        - name: apus-partitions
          rules:
          - alert: PartitionUnserved
            expr: max by (job, partition) (apus_partition_unserved_slots) > 0
            for: 1m
            labels: {severity: critical}
            annotations:
              summary: >-
                Nobody serves {{ $value }} slots of partition {{ $labels.partition }} of {{ $labels.job }}.
                Its `partitions` command shows the cause.
        - name: apus-control-plane
          rules:
          - alert: NoRaftLeader
            expr: etcd_server_has_leader == 0
            for: 1m
            labels: {severity: critical}
            annotations:
              summary: "{{ $labels.instance }} has no leader: registrations and settings cannot be written."
          - alert: FrequentLeaderChanges
            expr: max by (job) (increase(etcd_server_leader_changes_seen_total[15m])) > 4
            labels: {severity: warning}
            annotations:
              summary: '{{ $labels.job }} changed its leader {{ printf "%.0f" $value }} times in 15 minutes.'
        """
}
