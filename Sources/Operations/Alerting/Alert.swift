package import ApusPromQL

/// One series for which an alerting rule holds, or held. Times are Unix milliseconds.
///
/// Labels, annotations and changes may contain any text that a user typed: escape them where they are shown.
package struct Alert: Hashable, Codable, Sendable {
    /// The phase of an alert's life cycle.
    package enum State: String, Codable, Sendable {
        /// The rule holds, but not yet for the duration of its `for`. If it stops holding, the alert is discarded.
        case pending
        /// Receivers are notified. It is resolved once the rule has not held for `keep_firing_for`.
        case firing
        /// The final state.
        case resolved
    }

    /// The labels, including `alertname`.
    package let labels: Labels
    package var annotations: [String: String] = [:]
    /// The rule's query.
    package let expression: String
    /// The last value of the query, as Prometheus writes it: `0.25`, `+Inf`.
    package var value = ""
    /// When the rule began to hold.
    package let activeAt: Int64
    package var firedAt: Int64?
    package var resolvedAt: Int64?
    /// The changes that were made shortly before the alert fired, newest first.
    package var changes: [RecentChange] = []
    /// The IDs of the silences that mute it.
    package var silencedBy: [String] = []
    /// Whether another alert mutes it.
    package var isInhibited = false
    /// When the rule stopped holding, while `keep_firing_for` keeps it firing.
    var missingSince: Int64?

    package var name: String { labels["alertname"] }
    package var state: State { resolvedAt != nil ? .resolved : firedAt != nil ? .firing : .pending }

    /// Alertmanager's fingerprint of the labels: their FNV-1a hash, in 16 hexadecimal digits.
    package var id: String {
        let bytes: [UInt8] = labels.pairs.flatMap { [$0.name, $0.value] }.flatMap { Array($0.utf8) + [0xFF] }
        let hash: UInt64 = bytes.reduce(0xCBF2_9CE4_8422_2325) { ($0 ^ UInt64($1)) &* 0x100_0000_01B3 }
        let digits = String(hash, radix: 16)
        return String(repeating: "0", count: 16 - digits.count) + digits
    }
}

/// A change to the system that may explain an alert.
package struct RecentChange: Hashable, Codable, Sendable {
    /// Unix milliseconds.
    package var time: Int64
    package var who: String
    /// Such as `published release 7 of order`.
    package var what: String
    /// Where to see it: a URL, or a path of the console.
    package var link: String?

    package init(time: Int64, who: String, what: String, link: String? = nil) {
        (self.time, self.who, self.what, self.link) = (time, who, what, link)
    }
}

/// A rule, and how its last evaluation went.
package struct RuleStatus: Hashable, Codable, Sendable {
    package let group: String
    /// File and line.
    package let origin: String
    /// The name of the alert, or of the series that it records.
    package let name: String
    package let isAlerting: Bool
    package let expression: String
    /// The duration of the rule's `for` clause.
    package let holdMilliseconds: Int64
    /// Unix milliseconds; nil before the first evaluation.
    package let evaluatedAt: Int64?
    /// Why the last evaluation failed. Its alerts then stay as they were.
    package let error: String?
    /// The number of its pending and firing alerts.
    package let alertCount: Int
}

/// The outcome of the last delivery to one integration of a receiver.
package struct DeliveryStatus: Hashable, Codable, Sendable {
    /// Such as `team/webhook[0]`.
    package let receiver: String
    /// Unix milliseconds.
    package let time: Int64
    /// Nil if it succeeded.
    package let error: String?
}
