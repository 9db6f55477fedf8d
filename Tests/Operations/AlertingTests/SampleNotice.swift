import ApusPrimitives
import ApusPromQL
import ApusResilience
import Logging
import TestSupport
import Testing

@testable import ApusAlerting

/// Delivers one notification to the integrations of the receiver `a`.
struct SampleNotice {
    /// 2024-03-09 15:04:05.25 UTC, a Saturday.
    static let start: Int64 = 1_709_996_645_250

    let log: Locked<[String]> = Locked([])
    var alerts: [Alert] = [
        Alert(
            labels: ["alertname": "Down", "service": "cart", "severity": "critical", "a_zone": "eu"],
            annotations: ["summary": "<b>\"it's\" & 1+1</b>", "link": "javascript:alert(1)"], expression: "",
            activeAt: 0,
            firedAt: start),
        Alert(
            labels: ["alertname": "Down", "service": "order", "severity": "critical"], expression: "", activeAt: 0,
            firedAt: start, resolvedAt: start + 3_723_500),
    ]

    var message: NoticeMessage {
        let integration: Integration = Integration(name: "", sendsResolved: true, timeout: .zero, target: .unsupported)
        return NoticeMessage(notice(integration), externalURL: "http://console.test")
    }

    /// - Returns: the errors.
    func deliver(_ routing: AlertRouting) async throws -> [String] {
        var errors: [String] = []
        for integration in try #require(routing.receivers["a"]) {
            let progress = MailProgress(notice(integration), logger: Logger(label: "") { _ in LogRecorder(log) })
            let retry: RetryPolicy = RetryPolicy(maxAttempts: 2, baseDelay: .milliseconds(1))
            do { try await integration.deliver(message, progress: progress, retry: retry) } catch {
                errors.append("\(error)")
            }
        }
        return errors
    }

    private func notice(_ integration: Integration) -> Notice {
        Notice(
            groupID: "", groupKey: #"{}:{alertname="Down"}"#, groupLabels: ["alertname": "Down"], receiver: "a",
            integration: integration, alerts: alerts, recipients: Set(integration.recipients))
    }
}

extension RuleBench {
    /// Reads a file whose only route leads to the receiver `a`, which has the given fields.
    func routing(_ receiver: String, top: String = "") throws -> AlertRouting {
        try AlertRouting(
            file: write("routing.yml", "\(top)\nroute: {receiver: a}\nreceivers: [{name: a, \(receiver)}]"))
    }
}
