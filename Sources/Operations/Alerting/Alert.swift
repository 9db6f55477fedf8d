public import ApusPromQL

/// One series for which an alerting rule holds, or held. Times are Unix milliseconds.
///
/// Labels, annotations and changes may contain any text that a user typed: escape them where they are shown.
public struct Alert: Hashable, Codable, Sendable {
    /// The phase of an alert's life cycle.
    public enum State: String, Codable, Sendable {
        /// The rule holds, but not yet for the duration of its `for`. If it stops holding, the alert is discarded.
        case pending
        /// Receivers are notified. It is resolved once the rule has not held for `keep_firing_for`.
        case firing
        /// The final state.
        case resolved
    }

    /// The labels, including `alertname`.
    public let labels: Labels
    public var annotations: [String: String] = [:]
    /// The rule's query.
    public let expression: String
    /// The last value of the query, as Prometheus writes it: `0.25`, `+Inf`.
    public var value = ""
    /// When the rule began to hold.
    public let activeAt: Int64
    public var firedAt: Int64?
    public var resolvedAt: Int64?
    /// The changes that were made shortly before the alert fired, newest first.
    public var changes: [RecentChange] = []
    /// The IDs of the silences that mute it.
    public var silencedBy: [String] = []
    /// Whether another alert mutes it.
    public var isInhibited = false
    /// When the rule stopped holding, while `keep_firing_for` keeps it firing.
    var missingSince: Int64?

    public var name: String { labels["alertname"] }
    public var state: State { resolvedAt != nil ? .resolved : firedAt != nil ? .firing : .pending }

    /// Alertmanager's fingerprint of the labels: their FNV-1a hash, in 16 hexadecimal digits.
    public var id: String {
        let bytes: [UInt8] = labels.pairs.flatMap { [$0.name, $0.value] }.flatMap { Array($0.utf8) + [0xFF] }
        let hash: UInt64 = bytes.reduce(0xCBF2_9CE4_8422_2325) { ($0 ^ UInt64($1)) &* 0x100_0000_01B3 }
        let digits = String(hash, radix: 16)
        return String(repeating: "0", count: 16 - digits.count) + digits
    }
}

/// A change to the system that may explain an alert.
public struct RecentChange: Hashable, Codable, Sendable {
    /// Unix milliseconds.
    public var time: Int64
    public var who: String
    /// Such as `published release 7 of order`.
    public var what: String
    /// Where to see it: a URL, or a path of the console.
    public var link: String?

    public init(time: Int64, who: String, what: String, link: String? = nil) {
        (self.time, self.who, self.what, self.link) = (time, who, what, link)
    }
}

/// A rule, and how its last evaluation went.
public struct RuleStatus: Hashable, Codable, Sendable {
    public let group: String
    /// File and line.
    public let origin: String
    /// The name of the alert, or of the series that it records.
    public let name: String
    public let isAlerting: Bool
    public let expression: String
    /// The duration of the rule's `for` clause.
    public let holdMilliseconds: Int64
    /// Unix milliseconds; nil before the first evaluation.
    public let evaluatedAt: Int64?
    /// Why the last evaluation failed. Its alerts then stay as they were.
    public let error: String?
    /// The number of its pending and firing alerts.
    public let alertCount: Int
}

/// The outcome of the last delivery to one integration of a receiver.
public struct DeliveryStatus: Hashable, Codable, Sendable {
    /// Such as `team/webhook[0]`.
    public let receiver: String
    /// Unix milliseconds.
    public let time: Int64
    /// Nil if it succeeded.
    public let error: String?
}
