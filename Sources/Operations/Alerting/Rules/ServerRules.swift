import ApusDocuments

/// The built-in rules for reloads, certificates, mail, sites, DNS, the broker and the edge. They follow `PlatformRules`.
enum ServerRules {
    static let file: PolicyText = PolicyText(name: "built-in", text: text)

    private static let text: String = """
        groups:
        - name: apus-configuration
          rules:
          - alert: ConfigReloadFailed
            expr: >-
              count by (job, instance) (apus_config_last_reload_successful == 0
              or apus_gateway_policy_refused == 1 or apus_mesh_policy_refused == 1)
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: "{{ $labels.job }} could not apply its changed configuration, and runs with the previous one."
        - name: apus-certificates
          rules:
          # An automatic certificate may be issued for less than 14 days, so it counts only while its renewal fails.
          - alert: CertificateExpiresSoon
            expr: >-
              min by (job, instance, certificate) (apus_gateway_certificate_expiry_timestamp_seconds) - time() > 0 < 14 * 86400
              unless on (job, instance, certificate) apus_gateway_acme_failures == 0
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: "The certificate {{ $labels.certificate }} expires in {{ $value | humanizeDuration }}."
          - alert: CertificateExpired
            expr: min by (job, instance, certificate) (apus_gateway_certificate_expiry_timestamp_seconds) <= time()
            for: 1m
            labels: {severity: critical}
            annotations:
              summary: "The certificate {{ $labels.certificate }} has expired."
          - alert: CertificateUnusable
            expr: max by (job, instance, listener) (apus_gateway_tls_faults) > 0
            for: 10m
            labels: {severity: critical}
            annotations:
              summary: "Certificates or other TLS files that {{ $labels.instance }} lacks or cannot use: {{ $value }}."
          - alert: CertificateOrderFailing
            expr: max by (job, instance, host) (apus_gateway_acme_failures) > 0
            for: 1h
            labels: {severity: warning}
            annotations:
              summary: "{{ $labels.instance }} cannot obtain a certificate for {{ $labels.host }}. Its log has the reason."
        - name: apus-mail
          rules:
          - alert: MailDelayed
            expr: >-
              max by (job) ((shop_mail_delayed_total unless shop_mail_delayed_total offset 10m)
              or increase(shop_mail_delayed_total[10m])) > 0
            labels: {severity: warning}
            annotations:
              summary: "Mails of {{ $labels.job }} have been failing for over 15 minutes. The log has the reason."
          - alert: NotificationsFailing
            expr: sum by (job, receiver) (increase(apus_alert_notices_total{outcome="failed"}[10m])) > 0
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: "Notifications to {{ $labels.receiver }} keep failing. The Alerts page has the reason."
        - name: apus-sites
          rules:
          - alert: SiteDown
            expr: max by (site) (apus_site_condition{condition="down"}) == 1
            for: 1m
            labels: {severity: critical}
            annotations:
              summary: "The site {{ $labels.site }} is down."
          - alert: SiteWithoutMajority
            expr: max by (site) (apus_site_has_majority) == 0
            for: 1m
            labels: {severity: critical}
            annotations:
              summary: "The site {{ $labels.site }} cannot reach a majority of the sites."
          - alert: SiteLinkDown
            expr: >-
              count by (job, instance, site) (apus_site_reachable == 0
              and ignoring (condition) apus_site_condition{condition="up"} == 1)
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: "{{ $labels.instance }} cannot reach the site {{ $labels.site }}, which is up."
          - alert: SiteReplicationLag
            expr: max by (site, peer) (apus_site_replication_lag_seconds) > 60
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: "{{ $labels.site }} is {{ $value | humanizeDuration }} behind {{ $labels.peer }}."
          - alert: SiteClockSkew
            expr: max by (site) (abs(apus_site_clock_offset_seconds) and apus_site_reachable == 1) > 1
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: "The clock of {{ $labels.site }} differs from another by {{ $value | humanizeDuration }}."
          - alert: SiteDrillNotEnded
            expr: max by (site, drill) (apus_site_drill) == 1
            for: 1h
            labels: {severity: warning}
            annotations:
              summary: "{{ $labels.site }} has been in the drill {{ $labels.drill }} for over an hour."
        - name: apus-dns
          rules:
          - alert: DNSNoHealthySite
            expr: max by (job, instance) (apus_dns_names_without_healthy_site) > 0
            for: 1m
            labels: {severity: critical}
            annotations:
              summary: "Steered names for which {{ $labels.instance }} knows no healthy site: {{ $value }}."
          # Every server on the internet gets some queries for foreign zones.
          - alert: DNSHighErrorRate
            expr: >-
              (sum by (job, instance) (rate(apus_dns_responses_total{rcode!~"NOERROR|NXDOMAIN"}[5m])) > 1)
              / sum by (job, instance) (rate(apus_dns_responses_total[5m])) > 0.25
            for: 10m
            labels: {severity: warning}
            annotations:
              summary: "{{ $labels.instance }} rejects {{ $value | humanizePercentage }} of its DNS queries."
          - alert: DNSRateLimited
            expr: sum by (job, instance) (rate(apus_dns_rate_limited_total[5m])) > 1
            for: 10m
            labels: {severity: warning}
            annotations:
              summary: "The rate limit of {{ $labels.instance }} drops or truncates {{ $value | humanize }} responses a second."
        - name: apus-broker
          rules:
          - alert: QueueWithoutConsumers
            expr: >-
              max by (topic, group) (apus_messages_lag) > 0 and max by (topic, group) (apus_messages_consumers) == 0
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: "{{ $labels.group }} has no consumer, and its backlog in {{ $labels.topic }} is {{ $value }}."
          - alert: BrokerRejectsMessages
            expr: >-
              sum by (job, instance, reason) (increase(apus_messages_rejected_total{reason=~"full|overloaded|failed"}[2m])) > 0
            for: 3m
            labels: {severity: critical}
            annotations:
              summary: "The broker in {{ $labels.job }} keeps rejecting messages: {{ $labels.reason }}."
          - alert: BrokerDiskLow
            expr: min by (job, instance) (apus_messages_disk_free_bytes) < 256 * 1024 * 1024
            for: 1m
            labels: {severity: warning}
            annotations:
              summary: "The broker in {{ $labels.job }} has {{ $value | humanize1024 }}B of disk space left."
        - name: apus-edge
          rules:
          - alert: EdgeNodeDisconnected
            expr: max by (job, instance) (apus_edge_uplink_connected) == 0
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: "The edge node {{ $labels.instance }} cannot reach a center."
          - alert: EdgeNodesMissing
            expr: >-
              1 - sum by (job) (apus_edge_fleet_nodes) / max_over_time(sum by (job) (apus_edge_fleet_nodes)[1h:1m]) > 0.1
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: "{{ $value | humanizePercentage }} of the edge nodes have disconnected within the last hour."
          # A center knows this also of nodes that send no metrics, once they connect.
          - alert: EdgeReportsDropped
            expr: >-
              count by (job) (increase(apus_edge_dropped_reports_total[10m]) > 0
              or delta(apus_edge_fleet_dropped_reports[10m]) > 0)
            labels: {severity: warning}
            annotations:
              summary: "Full queues of edge nodes have dropped reports."
          - alert: EdgeReportsRejected
            expr: sum by (job) (increase(apus_edge_reports_total{outcome="rejected"}[5m])) > 0
            for: 10m
            labels: {severity: warning}
            annotations:
              summary: "{{ $labels.job }} rejects reports. A center does so when it is full of unread ones."
          - alert: EdgeDiskFull
            expr: sum by (job) (apus_edge_disk_full or apus_edge_fleet_full_disks) > 0
            for: 1m
            labels: {severity: warning}
            annotations:
              summary: "Edge nodes with a full disk: {{ $value }}."
          - alert: EdgeModelRejected
            expr: sum by (job) (apus_edge_model_rejected or apus_edge_fleet_rejecting_nodes) > 0
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: "Edge nodes that have rejected a model: {{ $value }}."
          - alert: EdgeStoreUnavailable
            expr: time() - max by (job, instance) (apus_edge_store_contact_timestamp_seconds) > 120
            for: 3m
            labels: {severity: critical}
            annotations:
              summary: "The edge center {{ $labels.instance }} has not reached its store for {{ $value | humanizeDuration }}."
        """
}
