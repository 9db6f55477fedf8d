package import ApusAlerting
import ApusDocuments
import ApusHealing
import ApusPrimitives
import ApusPromQL
import ApusTelemetryStore
import Logging

extension Healer {
    fileprivate static let noticeMetric = "apus_healer_notice"
    /// How long a notice of a cause lasts at least. It exceeds the usual `group_wait`, so short incidents are reported.
    private static let causeLasts: Int64 = 60_000
    /// How long a notice of an outcome lasts. It exceeds the usual `group_interval` between updates of an alert group.
    private static let outcomeLasts: Int64 = 360_000
    private static let noticesOfAnIncident = 10

    /// Appends a sample for each event that is currently worth a notification. `RuleSet.withHealer` makes them alerts.
    func publishNotices() {
        let now = now
        let series = incidents.flatMap { incident in
            incident.events.filter { Self.needsNotification($0, of: incident, at: now) }.suffix(
                Self.noticesOfAnIncident
            ).map {
                event in
                let labels = [
                    "incident": String(incident.number), "event": event.kind.rawValue,
                    "text": String(event.text.unicodeScalars.prefix(400)),
                    "severity": [.asked, .held, .failed].contains(event.kind) ? "critical" : "warning",
                ]
                return Series(labels: Labels(name: Self.noticeMetric, labels), samples: [Sample(time: now, value: 1)])
            }
        }
        if !series.isEmpty { telemetry.append(series) }
    }

    /// Publishes the state for the page and as a metric, and logs its changes.
    func report(isTelemetryLate isLate: Bool) {
        let sample = Sample(time: now, value: isLate ? 1 : 0)
        telemetry.append([Series(labels: Labels(name: "apus_healer_telemetry_late", [:]), samples: [sample])])
        guard isTelemetryLate.withLock({ exchange(&$0, with: isLate) }) != isLate else { return }
        if isLate {
            logger.warning("telemetry is late: remediation is suspended")
        } else {
            logger.notice("telemetry is on time again")
        }
    }

    private static func needsNotification(_ event: Incident.Event, of incident: Incident, at now: Int64) -> Bool {
        switch event.kind {
        case .cause, .would, .held: incident.ended == nil || now - event.time < causeLasts
        case .asked: incident.question?.isApproved == false && event == incident.events.last { $0.kind == .asked }
        case .helped, .failed: now - event.time < outcomeLasts
        case .seen, .approved, .refused, .acted, .undone, .ended: false
        }
    }
}

extension RuleSet {
    /// Adds the alert `Healer`, through which a healer notifies people. Its labels are `incident`, `event`, `text` and
    /// `severity`.
    package func withHealer() throws(AlertingError) -> RuleSet {
        try adding(
            PolicyText(
                name: "built-in",
                text: """
                    groups:
                    - name: apus-healer
                      interval: 1s
                      rules:
                      - alert: Healer
                        expr: last_over_time(\(Healer.noticeMetric)[5s])
                        annotations:
                          summary: "Incident {{ $labels.incident }}, {{ $labels.event }}: {{ $labels.text }}"
                          link: "{{ $externalURL }}/incidents/{{ $labels.incident }}"
                    """))
    }
}
