# For `promtool test rules` and `apus rules test`, beside the output of `apus rules show` as rules.yml.
rule_files: [rules.yml]
tests:
- name: an instance misses one report, then several
  interval: 1m
  input_series:
  - {series: 'up{job="order", instance="a"}', values: 1 0 1 0 0 0 1}
  alert_rule_test:
  - {eval_time: 1m, alertname: InstanceDown}
  - {eval_time: 3m, alertname: InstanceDown}
  - eval_time: 4m
    alertname: InstanceDown
    exp_alerts:
    - exp_labels: {job: order, instance: a, severity: critical}
      exp_annotations: {summary: "a of order sends no metrics."}
  - {eval_time: 6m, alertname: InstanceDown}
- name: a silent worker is only a warning
  interval: 1m
  input_series:
  - {series: 'up{job="report", instance="a"}', values: 0x3}
  - {series: 'apus_console_worker_info{job="report", instance="a"}', values: 1x3}
  alert_rule_test:
  - eval_time: 2m
    alertname: InstanceDown
    exp_alerts:
    - exp_labels: {job: report, instance: a, severity: warning}
      exp_annotations: {summary: "a of report sends no metrics."}
- name: errors in each of OpenTelemetry's conventions, and in spans
  interval: 1m
  input_series:
  - {series: 'http_server_duration_milliseconds_count{job="old", http_status_code="500"}', values: 0+5x9}
  - {series: 'http_server_duration_milliseconds_count{job="old", http_status_code="200"}', values: 0+5x9}
  - {series: 'http_server_duration_milliseconds_count{job="probed", http_status_code="503", http_target="/readyz"}', values: 0+5x9}
  - {series: 'http_server_request_duration_seconds_count{job="shop/new", http_response_status_code="500", error_type="500"}', values: 0+5x9}
  - {series: 'http_server_request_duration_seconds_count{job="shop/new", http_response_status_code="404"}', values: 0+15x9}
  - {series: 'rpc_server_duration_milliseconds_count{job="rpc", rpc_grpc_status_code="14"}', values: 0+1x9}
  - {series: 'rpc_server_duration_milliseconds_count{job="rpc", rpc_grpc_status_code="5"}', values: 0+9x9}
  - {series: 'apus_span_server_duration_seconds_count{job="traced", outcome="error"}', values: 0+5x9}
  - {series: 'apus_span_client_duration_seconds_count{job="traced", peer="mysql", outcome="error"}', values: 0+5x9}
  alert_rule_test:
  - eval_time: 3m
    alertname: HighErrorRate
    exp_alerts:
    - exp_labels: {service: old, severity: critical}
      exp_annotations: {summary: "50% of the requests to old fail."}
    - exp_labels: {service: new, severity: critical}
      exp_annotations: {summary: "25% of the requests to new fail."}
    - exp_labels: {service: rpc, severity: critical}
      exp_annotations: {summary: "10% of the requests to rpc fail."}
    - exp_labels: {service: traced, severity: critical}
      exp_annotations: {summary: "100% of the requests to traced fail."}
  - eval_time: 3m
    alertname: HighCallErrorRate
    exp_alerts:
    - exp_labels: {service: traced, peer: mysql, severity: warning}
      exp_annotations: {summary: "100% of the calls from traced to mysql fail."}
- name: latency in OpenTelemetry's conventions, in seconds and milliseconds
  interval: 1m
  input_series:
  - {series: 'http_server_duration_milliseconds_bucket{job="old", http_target="/slow", le="2500"}', values: 0+5x9}
  - {series: 'http_server_duration_milliseconds_bucket{job="old", http_target="/slow", le="+Inf"}', values: 0+10x9}
  - {series: 'http_server_duration_milliseconds_bucket{job="old", http_target="/fast", le="250"}', values: 0+10x9}
  - {series: 'http_server_duration_milliseconds_bucket{job="old", http_target="/fast", le="+Inf"}', values: 0+10x9}
  - {series: 'http_server_request_duration_seconds_bucket{job="new", http_route="/slow", le="5"}', values: 0+5x9}
  - {series: 'http_server_request_duration_seconds_bucket{job="new", http_route="/slow", le="+Inf"}', values: 0+10x9}
  - {series: 'rpc_server_call_duration_seconds_bucket{job="rpc", rpc_method="S/M", le="5"}', values: 0+5x9}
  - {series: 'rpc_server_call_duration_seconds_bucket{job="rpc", rpc_method="S/M", le="+Inf"}', values: 0+10x9}
  alert_rule_test:
  - eval_time: 6m
    alertname: SlowRequests
    exp_alerts:
    - exp_labels: {service: old, route: /slow, severity: warning}
      exp_annotations: {summary: "One in a hundred requests to /slow of old takes more than 2.5s."}
    - exp_labels: {service: new, route: /slow, severity: warning}
      exp_annotations: {summary: "One in a hundred requests to /slow of new takes more than 5s."}
  - eval_time: 6m
    alertname: SlowCalls
    exp_alerts:
    - exp_labels: {service: rpc, method: S/M, severity: warning}
      exp_annotations: {summary: "One in a hundred calls of S/M takes more than 5s."}
- name: 5xx counts, 4xx and a small share do not
  interval: 1m
  input_series:
  - {series: 'http_server_request_duration_seconds_count{service="order", status="200"}', values: 0+90x9}
  - {series: 'http_server_request_duration_seconds_count{service="order", status="503"}', values: 0+10x9}
  - {series: 'http_server_request_duration_seconds_count{service="cart", status="404"}', values: 0+99x9}
  - {series: 'http_server_request_duration_seconds_count{service="cart", status="500"}', values: 0+1x9}
  - {series: 'apus_client_call_duration_seconds_count{service="order", peer="payment", outcome="ok"}', values: 0+30x9}
  - {series: 'apus_client_call_duration_seconds_count{service="order", peer="payment", outcome="error"}', values: 0+10x9}
  - {series: 'apus_gateway_requests_total{service="order", status="502"}', values: 0+5x4 20x4}
  - {series: 'apus_gateway_requests_total{service="order", status="499"}', values: 0+5x9}
  alert_rule_test:
  - {eval_time: 1m, alertname: HighErrorRate}
  - eval_time: 3m
    alertname: HighErrorRate
    exp_alerts:
    - exp_labels: {service: order, severity: critical}
      exp_annotations: {summary: "10% of the requests to order fail."}
  - eval_time: 3m
    alertname: HighCallErrorRate
    exp_alerts:
    - exp_labels: {service: order, peer: payment, severity: warning}
      exp_annotations: {summary: "25% of the calls from order to payment fail."}
  - eval_time: 3m
    alertname: HighGatewayErrorRate
    exp_alerts:
    - exp_labels: {service: order, severity: critical}
      exp_annotations: {summary: "50% of the gateway's responses for order are 5xx."}
  - {eval_time: 7m, alertname: HighGatewayErrorRate}
- name: slow routes and methods
  interval: 1m
  input_series:
  - {series: 'http_server_request_duration_seconds_bucket{service="order", route="/orders", le="1"}', values: 0+90x9}
  - {series: 'http_server_request_duration_seconds_bucket{service="order", route="/orders", le="2.5"}', values: 0+100x9}
  - {series: 'http_server_request_duration_seconds_bucket{service="order", route="/orders", le="+Inf"}', values: 0+100x9}
  - {series: 'http_server_request_duration_seconds_bucket{service="order", route="/fast", le="1"}', values: 0+100x9}
  - {series: 'http_server_request_duration_seconds_bucket{service="order", route="/fast", le="+Inf"}', values: 0+100x9}
  - {series: 'rpc_server_call_duration_seconds_bucket{service="payment", method="Payment.Charge", le="10"}', values: 0+5x9}
  - {series: 'rpc_server_call_duration_seconds_bucket{service="payment", method="Payment.Charge", le="+Inf"}', values: 0+10x9}
  alert_rule_test:
  - {eval_time: 5m, alertname: SlowRequests}
  - eval_time: 6m
    alertname: SlowRequests
    exp_alerts:
    - exp_labels: {service: order, route: /orders, severity: warning}
      exp_annotations: {summary: "One in a hundred requests to /orders of order takes more than 2.35s."}
  - eval_time: 6m
    alertname: SlowCalls
    exp_alerts:
    - exp_labels: {service: payment, method: Payment.Charge, severity: warning}
      exp_annotations: {summary: "One in a hundred calls of Payment.Charge takes more than 10s."}
- name: a breaker whose probes fail; telemetry that is lost
  interval: 1m
  input_series:
  - {series: 'apus_policy_breaker_state{job="order", policy="payment"}', values: 0 2 1 2 0}
  - {series: 'apus_telemetry_dropped_total{job="order", signal="traces", reason="full"}', values: 0+7x12}
  - {series: 'apus_telemetry_dropped_total{job="cart", signal="logs", reason="full"}', values: 0 9x11}
  alert_rule_test:
  - {eval_time: 1m, alertname: BreakerOpen}
  - eval_time: 2m
    alertname: BreakerOpen
    exp_alerts:
    - exp_labels: {job: order, policy: payment, severity: warning}
      exp_annotations: {summary: "The breaker of payment in order is not closed."}
  - {eval_time: 4m, alertname: BreakerOpen}
  - {eval_time: 10m, alertname: TelemetryDropped}
  - eval_time: 11m
    alertname: TelemetryDropped
    exp_alerts:
    - exp_labels: {job: order, signal: traces, reason: full, severity: warning}
      exp_annotations: {summary: "order drops traces: full."}
- name: the first failed run raises an alert, and so does a later one
  interval: 1m
  input_series:
  - {series: 'apus_workflow_total{job="order", workflow="ship", outcome="completed"}', values: 1+1x30}
  - {series: 'apus_workflow_total{job="order", workflow="ship", outcome="failed"}', values: _ _ 1x17 2x10}
  alert_rule_test:
  - {eval_time: 1m, alertname: WorkflowFailed}
  - eval_time: 2m
    alertname: WorkflowFailed
    exp_alerts:
    - exp_labels: {job: order, workflow: ship, severity: warning}
      exp_annotations: {summary: "A run of ship in order has failed."}
  - {eval_time: 15m, alertname: WorkflowFailed}
  - eval_time: 21m
    alertname: WorkflowFailed
    exp_alerts:
    - exp_labels: {job: order, workflow: ship, severity: warning}
      exp_annotations: {summary: "A run of ship in order has failed."}
- name: instances that share a database give one alert
  interval: 1m
  input_series:
  - {series: 'apus_saga_stuck{job="order", instance="a"}', values: 0 2 2}
  - {series: 'apus_saga_stuck{job="order", instance="b"}', values: 0 2 2}
  - {series: 'apus_saga_overdue{job="order"}', values: 0 1 1 0}
  - {series: 'apus_workflow_stuck{job="order"}', values: 0 3 3}
  - {series: 'apus_two_phase_oldest_waiting_seconds{job="order", database="stock"}', values: 200+60x3}
  alert_rule_test:
  - {eval_time: 1m, alertname: SagaParked}
  - eval_time: 2m
    alertname: SagaParked
    exp_alerts:
    - exp_labels: {job: order, severity: critical}
      exp_annotations: {summary: "Parked sagas of order, which need an operator: 2."}
  - eval_time: 2m
    alertname: SagaOverdue
    exp_alerts:
    - exp_labels: {job: order, severity: critical}
      exp_annotations: {summary: "Sagas of order whose compensation or confirmation keeps failing: 1."}
  - {eval_time: 3m, alertname: SagaOverdue}
  - eval_time: 2m
    alertname: WorkflowParked
    exp_alerts:
    - exp_labels: {job: order, severity: critical}
      exp_annotations: {summary: "Parked jobs and workflows of order, which need an operator: 3."}
  - {eval_time: 1m, alertname: TransactionInDoubt}
  - eval_time: 2m
    alertname: TransactionInDoubt
    exp_alerts:
    - exp_labels: {job: order, database: stock, severity: critical}
      exp_annotations: {summary: "A branch in stock has held its locks for 5m 20s."}
- name: a takeover is no alert, but a partition that one process knows to be unserved is
  interval: 1m
  input_series:
  - {series: 'apus_partition_unserved_slots{job="shop", instance="a", partition="1"}', values: 128 0 0 0}
  - {series: 'apus_partition_unserved_slots{job="shop", instance="a", partition="2"}', values: 0 0 0 0}
  - {series: 'apus_partition_unserved_slots{job="shop", instance="b", partition="2"}', values: 0 128 128 0}
  alert_rule_test:
  - {eval_time: 1m, alertname: PartitionUnserved}
  - eval_time: 2m
    alertname: PartitionUnserved
    exp_alerts:
    - exp_labels: {job: shop, partition: "2", severity: critical}
      exp_annotations: {summary: "Nobody serves 128 slots of partition 2 of shop. Its `partitions` command shows the cause."}
  - {eval_time: 3m, alertname: PartitionUnserved}
- name: a group that catches up is left alone
  interval: 1m
  input_series:
  - {series: 'apus_messages_lag{topic="orders", group="mail"}', values: 200+50x9}
  - {series: 'apus_messages_lag{topic="orders", group="audit"}', values: 9000-500x9}
  - {series: 'apus_messages_dead_letters{topic="orders", group="mail"}', values: 0 0 4}
  alert_rule_test:
  - {eval_time: 5m, alertname: QueueLag}
  - eval_time: 6m
    alertname: QueueLag
    exp_alerts:
    - exp_labels: {topic: orders, group: mail, severity: warning}
      exp_annotations: {summary: "mail is 500 messages behind in orders, and does not catch up."}
  - {eval_time: 1m, alertname: DeadLetters}
  - eval_time: 2m
    alertname: DeadLetters
    exp_alerts:
    - exp_labels: {topic: orders, group: mail, severity: warning}
      exp_annotations: {summary: "Dead letters of mail in orders: 4."}
- name: messages that wait for a short time are left alone
  interval: 30s
  input_series:
  - {series: 'apus_messages_postponed_total{topic="orders", group="mail", reason="unreadable"}', values: 1+3x20}
  - {series: 'apus_messages_postponed_total{topic="orders", group="audit", reason="outage"}', values: 1 5 5+0x18}
  alert_rule_test:
  - {eval_time: 3m, alertname: MessagesWaiting}
  - eval_time: 4m
    alertname: MessagesWaiting
    exp_alerts:
    - exp_labels: {topic: orders, group: mail, reason: unreadable, severity: warning}
      exp_annotations: {summary: "Messages in orders wait because mail cannot handle them (unreadable)."}
- name: messages that are set aside for longer than a deployment takes
  interval: 5m
  input_series:
  - {series: 'apus_outbox_set_aside_total{job="a", topic="lonely", reason="order"}', values: 1+3x30}
  - {series: 'apus_outbox_set_aside_total{job="a", topic="new", reason="order"}', values: 1 5 5+0x28}
  alert_rule_test:
  - {eval_time: 1h, alertname: MessagesSetAside}
  - eval_time: 2h10m
    alertname: MessagesSetAside
    exp_alerts:
    - exp_labels: {job: a, topic: lonely, severity: warning}
      exp_annotations: {summary: "Messages for lonely pile up in a, because nothing accepts them."}
- name: elections
  interval: 1m
  input_series:
  - {series: 'etcd_server_has_leader{job="apus", instance="a"}', values: 1 0 1 0 0}
  - {series: 'etcd_server_leader_changes_seen_total{job="apus", instance="a"}', values: 1x15 2+1x5}
  alert_rule_test:
  - {eval_time: 2m, alertname: NoRaftLeader}
  - eval_time: 4m
    alertname: NoRaftLeader
    exp_alerts:
    - exp_labels: {job: apus, instance: a, severity: critical}
      exp_annotations: {summary: "a has no leader: registrations and settings cannot be written."}
  - {eval_time: 19m, alertname: FrequentLeaderChanges}
  - eval_time: 20m
    alertname: FrequentLeaderChanges
    exp_alerts:
    - exp_labels: {job: apus, severity: warning}
      exp_annotations: {summary: "apus changed its leader 5 times in 15 minutes."}
- name: lost or wrong data
  interval: 1m
  input_series:
  - {series: 'shop_audit_breaches{job="a"}', values: 0 0 1x9}
  - {series: 'apus_two_phase_vanished_total{job="a"}', values: _ _ 1x9}
  - {series: 'apus_two_phase_recovery_failing{job="a"}', values: 0 0 1x9}
  - {series: 'apus_workflow_overdue{job="a"}', values: 0 0 1x9}
  - {series: 'apus_workflow_dropped_signals_total{job="a"}', values: _ _ 1x9}
  - {series: 'apus_console_dropped_total{job="a"}', values: _ _ 1x9}
  - {series: 'apus_gateway_access_log_dropped_total{job="a"}', values: _ _ 1x9}
  alert_rule_test:
  - {eval_time: 1m, alertname: ShopAuditBreach}
  - eval_time: 8m
    alertname: ShopAuditBreach
    exp_alerts:
    - exp_labels: {job: a, severity: critical}
      exp_annotations: {summary: "The live audit of a finds stock, orders and money inconsistent."}
  - {eval_time: 1m, alertname: TransactionBranchVanished}
  - eval_time: 8m
    alertname: TransactionBranchVanished
    exp_alerts:
    - exp_labels: {job: a, severity: critical}
      exp_annotations: {summary: "A prepared branch of a was gone before its second phase."}
  - {eval_time: 1m, alertname: TransactionRecoveryFailing}
  - eval_time: 8m
    alertname: TransactionRecoveryFailing
    exp_alerts:
    - exp_labels: {job: a, severity: warning}
      exp_annotations: {summary: "The two-phase recovery of a cannot reach a database."}
  - {eval_time: 1m, alertname: WorkflowOverdue}
  - eval_time: 8m
    alertname: WorkflowOverdue
    exp_alerts:
    - exp_labels: {job: a, severity: warning}
      exp_annotations: {summary: "Workflows of a are due, and no worker claims them."}
  - {eval_time: 1m, alertname: WorkflowSignalsDropped}
  - eval_time: 8m
    alertname: WorkflowSignalsDropped
    exp_alerts:
    - exp_labels: {job: a, severity: warning}
      exp_annotations: {summary: "A workflow of a ended without consuming all its signals."}
  - {eval_time: 1m, alertname: ConsoleTelemetryDropped}
  - eval_time: 8m
    alertname: ConsoleTelemetryDropped
    exp_alerts:
    - exp_labels: {job: a, severity: warning}
      exp_annotations: {summary: "a drops telemetry that it has received."}
  - {eval_time: 1m, alertname: AccessLogDropped}
  - eval_time: 8m
    alertname: AccessLogDropped
    exp_alerts:
    - exp_labels: {job: a, severity: warning}
      exp_annotations: {summary: "a drops lines of its access log."}
