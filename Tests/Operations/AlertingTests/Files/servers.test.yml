# The tests of ServerRules, as platform.test.yml has those of PlatformRules.
rule_files: [rules.yml]
tests:
- name: a reload fails, and a later one succeeds
  interval: 1m
  input_series:
  - {series: 'apus_config_last_reload_successful{job="dns", instance="a", config="zones"}', values: 1 0x6 1x9}
  - {series: 'apus_gateway_policy_refused{job="gateway", instance="b"}', values: 0x9 1x9}
  alert_rule_test:
  - {eval_time: 5m, alertname: ConfigReloadFailed}
  - {eval_time: 8m, alertname: ConfigReloadFailed}
  - eval_time: 6m
    alertname: ConfigReloadFailed
    exp_alerts:
    - exp_labels: {job: dns, instance: a, severity: warning}
      exp_annotations: {summary: "dns could not apply its changed configuration, and runs with the previous one."}
  - eval_time: 15m
    alertname: ConfigReloadFailed
    exp_alerts:
    - exp_labels: {job: gateway, instance: b, severity: warning}
      exp_annotations: {summary: "gateway could not apply its changed configuration, and runs with the previous one."}
- name: certificates expire, and a short-lived automatic one counts only while its renewal fails
  interval: 1m
  input_series:
  - {series: 'apus_gateway_certificate_expiry_timestamp_seconds{job="gateway", instance="a", listener="1", certificate="far"}', values: 2000000x90}
  - {series: 'apus_gateway_certificate_expiry_timestamp_seconds{job="gateway", instance="a", listener="1", certificate="file"}', values: 1200x90}
  - {series: 'apus_gateway_certificate_expiry_timestamp_seconds{job="gateway", instance="a", listener="2", certificate="file"}', values: 1200x90}
  - {series: 'apus_gateway_certificate_expiry_timestamp_seconds{job="gateway", instance="a", listener="1", certificate="acme"}', values: 177600x90}
  - {series: 'apus_gateway_acme_failures{job="gateway", instance="a", host="shop.example", certificate="acme"}', values: 0x19 3x70}
  - {series: 'apus_gateway_tls_faults{job="gateway", instance="a", listener="1"}', values: 1x4 0 2x20}
  alert_rule_test:
  - eval_time: 16m
    alertname: CertificateExpiresSoon
    exp_alerts:
    - exp_labels: {job: gateway, instance: a, certificate: file, severity: warning}
      exp_annotations: {summary: "The certificate file expires in 4m 0s."}
  - eval_time: 80m
    alertname: CertificateExpiresSoon
    exp_alerts:
    - exp_labels: {job: gateway, instance: a, certificate: acme, severity: warning}
      exp_annotations: {summary: "The certificate acme expires in 2d 0h 0m 0s."}
  - {eval_time: 19m, alertname: CertificateExpired}
  - eval_time: 21m
    alertname: CertificateExpired
    exp_alerts:
    - exp_labels: {job: gateway, instance: a, certificate: file, severity: critical}
      exp_annotations: {summary: "The certificate file has expired."}
  - {eval_time: 15m, alertname: CertificateUnusable}
  - eval_time: 16m
    alertname: CertificateUnusable
    exp_alerts:
    - exp_labels: {job: gateway, instance: a, listener: "1", severity: critical}
      exp_annotations: {summary: "Certificates or other TLS files that a lacks or cannot use: 2."}
  - {eval_time: 79m, alertname: CertificateOrderFailing}
  - eval_time: 80m
    alertname: CertificateOrderFailing
    exp_alerts:
    - exp_labels: {job: gateway, instance: a, host: shop.example, severity: warning}
      exp_annotations: {summary: "a cannot obtain a certificate for shop.example. Its log has the reason."}
- name: mails and notifications keep failing, and a single failure is no alert
  interval: 1m
  input_series:
  - {series: 'shop_mail_delayed_total{job="mail", instance="a"}', values: _x16 1x20}
  - {series: 'apus_alert_notices_total{job="console", receiver="a", outcome="failed"}', values: 1x4 2x4 3x4 4x4 5x4}
  - {series: 'apus_alert_notices_total{job="console", receiver="b", outcome="failed"}', values: 1 2x24}
  alert_rule_test:
  - {eval_time: 15m, alertname: MailDelayed}
  - eval_time: 16m
    alertname: MailDelayed
    exp_alerts:
    - exp_labels: {job: mail, severity: warning}
      exp_annotations: {summary: "Mails of mail have been failing for over 15 minutes. The log has the reason."}
  - {eval_time: 30m, alertname: MailDelayed}
  - {eval_time: 19m, alertname: NotificationsFailing}
  - eval_time: 20m
    alertname: NotificationsFailing
    exp_alerts:
    - exp_labels: {job: console, receiver: a, severity: warning}
      exp_annotations: {summary: "Notifications to a keep failing. The Alerts page has the reason."}
- name: a site dies, which is no broken link and no clock skew
  interval: 1m
  input_series:
  - {series: 'apus_site_condition{job="shop", instance="a", site="oslo", condition="down"}', values: 0 1x9}
  - {series: 'apus_site_condition{job="shop", instance="a", site="oslo", condition="up"}', values: 1 0x9}
  - {series: 'apus_site_reachable{job="shop", instance="a", site="oslo"}', values: 1 0x9}
  - {series: 'apus_site_clock_offset_seconds{job="shop", instance="a", site="oslo"}', values: 5x10}
  - {series: 'apus_site_condition{job="shop", instance="a", site="tokyo", condition="up"}', values: 1x10}
  - {series: 'apus_site_reachable{job="shop", instance="a", site="tokyo"}', values: 1 0x9}
  - {series: 'apus_site_reachable{job="shop", instance="a", site="lima"}', values: 1x10}
  - {series: 'apus_site_clock_offset_seconds{job="shop", instance="a", site="lima"}', values: 0.5 -3x9}
  - {series: 'apus_site_replication_lag_seconds{job="shop", instance="a", site="lisbon", peer="oslo", store="carts"}', values: 0+60x10}
  - {series: 'apus_site_has_majority{job="shop", instance="a", site="lisbon"}', values: 1 0 1 0x5}
  alert_rule_test:
  - {eval_time: 1m, alertname: SiteDown}
  - eval_time: 2m
    alertname: SiteDown
    exp_alerts:
    - exp_labels: {site: oslo, severity: critical}
      exp_annotations: {summary: "The site oslo is down."}
  - {eval_time: 5m, alertname: SiteLinkDown}
  - eval_time: 6m
    alertname: SiteLinkDown
    exp_alerts:
    - exp_labels: {job: shop, instance: a, site: tokyo, severity: warning}
      exp_annotations: {summary: "a cannot reach the site tokyo, which is up."}
  - {eval_time: 5m, alertname: SiteClockSkew}
  - eval_time: 6m
    alertname: SiteClockSkew
    exp_alerts:
    - exp_labels: {site: lima, severity: warning}
      exp_annotations: {summary: "The clock of lima differs from another by 3s."}
  - {eval_time: 6m, alertname: SiteReplicationLag}
  - eval_time: 7m
    alertname: SiteReplicationLag
    exp_alerts:
    - exp_labels: {site: lisbon, peer: oslo, severity: warning}
      exp_annotations: {summary: "lisbon is 7m 0s behind oslo."}
  - {eval_time: 1m, alertname: SiteWithoutMajority}
  - {eval_time: 3m, alertname: SiteWithoutMajority}
  - eval_time: 4m
    alertname: SiteWithoutMajority
    exp_alerts:
    - exp_labels: {site: lisbon, severity: critical}
      exp_annotations: {summary: "The site lisbon cannot reach a majority of the sites."}
- name: a drill is forgotten
  interval: 1m
  input_series:
  - {series: 'apus_site_drill{site="oslo", drill="drain"}', values: 1x60}
  - {series: 'apus_site_drill{site="oslo", drill="fail"}', values: 0x60}
  alert_rule_test:
  - {eval_time: 59m, alertname: SiteDrillNotEnded}
  - eval_time: 60m
    alertname: SiteDrillNotEnded
    exp_alerts:
    - exp_labels: {site: oslo, drill: drain, severity: warning}
      exp_annotations: {summary: "oslo has been in the drill drain for over an hour."}
- name: a few stray queries at an idle DNS server are no alert
  interval: 1m
  input_series:
  - {series: 'apus_dns_names_without_healthy_site{job="dns", instance="a"}', values: 2 0 2x5}
  - {series: 'apus_dns_responses_total{job="dns", instance="a", rcode="NOERROR"}', values: 0+600x20}
  - {series: 'apus_dns_responses_total{job="dns", instance="a", rcode="REFUSED"}', values: 0+600x20}
  - {series: 'apus_dns_responses_total{job="dns", instance="b", rcode="REFUSED"}', values: 0+6x20}
  - {series: 'apus_dns_rate_limited_total{job="dns", instance="a", action="dropped"}', values: 0+600x20}
  - {series: 'apus_dns_rate_limited_total{job="dns", instance="b", action="dropped"}', values: 0+6x20}
  alert_rule_test:
  - {eval_time: 0m, alertname: DNSNoHealthySite}
  - {eval_time: 2m, alertname: DNSNoHealthySite}
  - eval_time: 3m
    alertname: DNSNoHealthySite
    exp_alerts:
    - exp_labels: {job: dns, instance: a, severity: critical}
      exp_annotations: {summary: "Steered names for which a knows no healthy site: 2."}
  - {eval_time: 9m, alertname: DNSHighErrorRate}
  - eval_time: 15m
    alertname: DNSHighErrorRate
    exp_alerts:
    - exp_labels: {job: dns, instance: a, severity: warning}
      exp_annotations: {summary: "a rejects 50% of its DNS queries."}
  - {eval_time: 9m, alertname: DNSRateLimited}
  - eval_time: 15m
    alertname: DNSRateLimited
    exp_alerts:
    - exp_labels: {job: dns, instance: a, severity: warning}
      exp_annotations: {summary: "The rate limit of a drops or truncates 10 responses a second."}
- name: a publisher's own mistakes and an idle group are no alert
  interval: 1m
  input_series:
  - {series: 'apus_messages_lag{topic="orders", group="mail"}', values: 3x9}
  - {series: 'apus_messages_consumers{topic="orders", group="mail"}', values: 1 0x9}
  - {series: 'apus_messages_lag{topic="orders", group="audit"}', values: 0x9}
  - {series: 'apus_messages_consumers{topic="orders", group="audit"}', values: 0x9}
  - {series: 'apus_messages_rejected_total{job="broker", instance="a", reason="full"}', values: 0+5x9}
  - {series: 'apus_messages_rejected_total{job="broker", instance="a", reason="fenced"}', values: 0+5x9}
  - {series: 'apus_messages_rejected_total{job="broker", instance="a", reason="overloaded"}', values: 0 1x9}
  - {series: 'apus_messages_disk_free_bytes{job="broker", instance="a"}', values: 1000000000 104857600x5}
  alert_rule_test:
  - {eval_time: 5m, alertname: QueueWithoutConsumers}
  - eval_time: 6m
    alertname: QueueWithoutConsumers
    exp_alerts:
    - exp_labels: {topic: orders, group: mail, severity: warning}
      exp_annotations: {summary: "mail has no consumer, and its backlog in orders is 3."}
  - {eval_time: 3m, alertname: BrokerRejectsMessages}
  - eval_time: 4m
    alertname: BrokerRejectsMessages
    exp_alerts:
    - exp_labels: {job: broker, instance: a, reason: full, severity: critical}
      exp_annotations: {summary: "The broker in broker keeps rejecting messages: full."}
  - {eval_time: 1m, alertname: BrokerDiskLow}
  - eval_time: 2m
    alertname: BrokerDiskLow
    exp_alerts:
    - exp_labels: {job: broker, instance: a, severity: warning}
      exp_annotations: {summary: "The broker in broker has 100MiB of disk space left."}
- name: nodes that move to another center are not missing
  interval: 1m
  input_series:
  - {series: 'apus_edge_fleet_nodes{job="edge-center", instance="a"}', values: 50 0x20}
  - {series: 'apus_edge_fleet_nodes{job="edge-center", instance="b"}', values: 50 100x8 80x10}
  - {series: 'apus_edge_uplink_connected{job="edge", instance="depot"}', values: 1 0x9}
  - {series: 'apus_edge_store_contact_timestamp_seconds{job="edge-center", instance="a"}', values: 0x20}
  - {series: 'apus_edge_store_contact_timestamp_seconds{job="edge-center", instance="b"}', values: 0+60x20}
  alert_rule_test:
  - {eval_time: 9m, alertname: EdgeNodesMissing}
  - {eval_time: 14m, alertname: EdgeNodesMissing}
  - eval_time: 15m
    alertname: EdgeNodesMissing
    exp_alerts:
    - exp_labels: {job: edge-center, severity: warning}
      exp_annotations: {summary: "20% of the edge nodes have disconnected within the last hour."}
  - {eval_time: 5m, alertname: EdgeNodeDisconnected}
  - eval_time: 6m
    alertname: EdgeNodeDisconnected
    exp_alerts:
    - exp_labels: {job: edge, instance: depot, severity: warning}
      exp_annotations: {summary: "The edge node depot cannot reach a center."}
  - {eval_time: 5m, alertname: EdgeStoreUnavailable}
  - eval_time: 6m
    alertname: EdgeStoreUnavailable
    exp_alerts:
    - exp_labels: {job: edge-center, instance: a, severity: critical}
      exp_annotations: {summary: "The edge center a has not reached its store for 6m 0s."}
- name: a center keeps rejecting reports
  interval: 1m
  input_series:
  - {series: 'apus_edge_reports_total{job="edge-center", outcome="rejected"}', values: 1+5x15}
  - {series: 'apus_edge_reports_total{job="edge", outcome="accepted"}', values: 1+5x15}
  alert_rule_test:
  - {eval_time: 5m, alertname: EdgeReportsRejected}
  - eval_time: 12m
    alertname: EdgeReportsRejected
    exp_alerts:
    - exp_labels: {job: edge-center, severity: warning}
      exp_annotations: {summary: "edge-center rejects reports. A center does so when it is full of unread ones."}
- name: a node reports its own faults
  interval: 1m
  input_series:
  - {series: 'apus_edge_dropped_reports_total{job="edge", instance="depot"}', values: 4 4 9x15}
  - {series: 'apus_edge_disk_full{job="edge", instance="depot"}', values: 0 1x5}
  - {series: 'apus_edge_model_rejected{job="edge", instance="depot"}', values: 0 1x9}
  alert_rule_test:
  - {eval_time: 1m, alertname: EdgeReportsDropped}
  - {eval_time: 13m, alertname: EdgeReportsDropped}
  - eval_time: 2m
    alertname: EdgeReportsDropped
    exp_alerts:
    - exp_labels: {job: edge, severity: warning}
      exp_annotations: {summary: "Full queues of edge nodes have dropped reports."}
  - {eval_time: 1m, alertname: EdgeDiskFull}
  - eval_time: 2m
    alertname: EdgeDiskFull
    exp_alerts:
    - exp_labels: {job: edge, severity: warning}
      exp_annotations: {summary: "Edge nodes with a full disk: 1."}
  - {eval_time: 5m, alertname: EdgeModelRejected}
  - eval_time: 6m
    alertname: EdgeModelRejected
    exp_alerts:
    - exp_labels: {job: edge, severity: warning}
      exp_annotations: {summary: "Edge nodes that have rejected a model: 1."}
- name: a center reports the faults of its nodes
  interval: 1m
  input_series:
  - {series: 'apus_edge_fleet_dropped_reports{job="edge-center", instance="a"}', values: 4 4 9x15}
  - {series: 'apus_edge_fleet_full_disks{job="edge-center", instance="a"}', values: 0 1x5}
  - {series: 'apus_edge_fleet_rejecting_nodes{job="edge-center", instance="a"}', values: 0 1x9}
  alert_rule_test:
  - {eval_time: 1m, alertname: EdgeReportsDropped}
  - {eval_time: 13m, alertname: EdgeReportsDropped}
  - eval_time: 2m
    alertname: EdgeReportsDropped
    exp_alerts:
    - exp_labels: {job: edge-center, severity: warning}
      exp_annotations: {summary: "Full queues of edge nodes have dropped reports."}
  - {eval_time: 1m, alertname: EdgeDiskFull}
  - eval_time: 2m
    alertname: EdgeDiskFull
    exp_alerts:
    - exp_labels: {job: edge-center, severity: warning}
      exp_annotations: {summary: "Edge nodes with a full disk: 1."}
  - {eval_time: 5m, alertname: EdgeModelRejected}
  - eval_time: 6m
    alertname: EdgeModelRejected
    exp_alerts:
    - exp_labels: {job: edge-center, severity: warning}
      exp_annotations: {summary: "Edge nodes that have rejected a model: 1."}
