import ApusJSON
import ApusPrimitives
import ApusPromQL
import Crypto
import Foundation

/// A notification as receivers get it: version 4 of Alertmanager's webhook message.
struct NoticeMessage: Encodable, Sendable {
    struct Entry: Encodable {
        let status: String
        let labels: Labels
        let annotations: [String: String]
        let startsAt: GoTime
        let endsAt: GoTime
        let generatorURL: String
        let fingerprint: String
    }

    private static let maxListedAlerts = 100

    let version = "4"
    let groupKey: String
    let status: String
    let receiver: String
    let groupLabels: Labels
    let commonLabels: Labels
    let commonAnnotations: [String: String]
    let externalURL: String
    private(set) var alerts: [Entry]
    private(set) var truncatedAlerts = 0

    init(_ notice: Notice, externalURL: String) {
        (groupKey, receiver, groupLabels) = (notice.groupKey, notice.receiver, notice.groupLabels)
        (status, self.externalURL) = (notice.isFiring ? "firing" : "resolved", externalURL)
        let entries = notice.alerts.map { alert in
            var annotations = alert.annotations
            if !alert.changes.isEmpty {
                annotations["recent_changes"] = alert.changes.map { $0.line(externalURL: externalURL) }.joined(
                    separator: "\n")
            }
            return Entry(
                status: alert.state.rawValue, labels: alert.labels, annotations: annotations,
                startsAt: GoTime(milliseconds: alert.firedAt ?? alert.activeAt),
                endsAt: alert.resolvedAt.map(GoTime.init(milliseconds:)) ?? .zero,
                generatorURL: externalURL.isEmpty ? "" : "\(externalURL)/alerts", fingerprint: alert.id)
        }
        alerts = entries
        commonLabels =
            entries.first?.labels.filter { name in entries.allSatisfy { $0.labels[name] == entries[0].labels[name] } }
            ?? Labels()
        commonAnnotations =
            entries.first?.annotations.filter { name, text in entries.allSatisfy { $0.annotations[name] == text } }
            ?? [:]
    }

    var isFiring: Bool { status == "firing" }

    /// Identifies the group's incident in PagerDuty and Opsgenie, with the same hash as Alertmanager.
    var groupHash: String { SHA256.hash(data: Array(groupKey.utf8)).hexDigits }

    /// - Parameter maxAlerts: zero for all.
    func truncated(to maxAlerts: Int) -> NoticeMessage {
        var message = self
        message.truncatedAlerts = maxAlerts > 0 ? max(0, alerts.count - maxAlerts) : 0
        message.alerts.removeLast(message.truncatedAlerts)
        return message
    }

    func json() throws -> [UInt8] { try JSONCoding.encode(self) }

    var text: String {
        var paragraphs = alerts.prefix(Self.maxListedAlerts).map { alert in
            let start: String = alert.startsAt.rfc3339
            let times = alert.status == "firing" ? "since \(start)" : "from \(start) to \(alert.endsAt.rfc3339)"
            let notes = alert.annotations.sorted { $0.key < $1.key }.map { name, text in
                "  \(name): "
                    + text.split(whereSeparator: \.isNewline).map { String($0).singleLine }.joined(separator: "\n    ")
            }
            let head = "\(alert.status.uppercased()) \(alert.labels["alertname"].singleLine), \(times)"
            return ([head, "  \(alert.labels.filter { $0 != "alertname" })"] + notes).joined(separator: "\n")
        }
        if alerts.count > paragraphs.count { paragraphs.append("… and \(alerts.count - paragraphs.count) more.") }
        return (paragraphs + alerts.prefix(1).map(\.generatorURL).filter { !$0.isEmpty }).joined(separator: "\n\n")
            + "\n"
    }

    var templateData: TemplateValue {
        let entries: [TemplateValue] = alerts.map {
            .record([
                "Status": .string($0.status), "Labels": .labels($0.labels.dictionary),
                "Annotations": .labels($0.annotations),
                "StartsAt": .time($0.startsAt), "EndsAt": .time($0.endsAt),
                "GeneratorURL": .string($0.generatorURL),
                "Fingerprint": .string($0.fingerprint),
            ])
        }
        return .record([
            "Receiver": .string(receiver), "Status": .string(status), "Alerts": .list(entries),
            "GroupLabels": .labels(groupLabels.dictionary), "CommonLabels": .labels(commonLabels.dictionary),
            "CommonAnnotations": .labels(commonAnnotations), "ExternalURL": .string(externalURL),
        ])
    }
}

extension RecentChange {
    fileprivate func line(externalURL: String) -> String {
        let address = link.map { " " + ($0.hasPrefix("/") ? externalURL : "") + $0 } ?? ""
        return "\(GoTime(milliseconds: time / 1000 * 1000).rfc3339) \(who): \(what)\(address)".singleLine
    }
}

extension String {
    /// The text with each line break or other control character replaced by a space.
    var singleLine: String {
        let breaking: [Unicode.GeneralCategory] = [.control, .lineSeparator, .paragraphSeparator]
        return String(
            UnicodeScalarView(unicodeScalars.map { breaking.contains($0.properties.generalCategory) ? " " : $0 }))
    }

    var base64: String { Data(utf8).base64EncodedString() }

    /// Returns at most `count` Unicode scalars, the last of which is an ellipsis if some were removed.
    func truncated(toScalars count: Int) -> String {
        unicodeScalars.count <= count ? self : String(UnicodeScalarView(unicodeScalars.prefix(count - 1))) + "…"
    }
}
