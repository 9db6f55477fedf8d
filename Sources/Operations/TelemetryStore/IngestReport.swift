/// The parts of a batch that a store did not keep, for the partial success of an OTLP response.
package struct IngestReport: Sendable {
    /// The number of spans, log records or data points that were not kept.
    package private(set) var rejected: Int = 0
    private(set) var counts: [(signal: String, reason: DropReason, count: Int)] = []

    /// The reasons in words. Empty if everything was kept whole.
    package var message: String {
        counts.map { "\($0.count) \($0.signal) \($0.reason.rawValue): \($0.reason.explanation)" }.joined(
            separator: "; ")
    }

    /// - Parameter rejects: false if the loss is not a whole record of the sender, and so does not count as `rejected`.
    mutating func add(_ count: Int = 1, of signal: String, _ reason: DropReason, rejects: Bool = true) {
        guard count > 0 else { return }
        if rejects, reason != .truncated { rejected += count }
        if let known = counts.firstIndex(where: { $0.signal == signal && $0.reason == reason }) {
            counts[known].count += count
        } else {
            counts.append((signal, reason, count))
        }
    }
}

extension DropReason {
    var explanation: String {
        switch self {
        case .behind: "the console was too busy"
        case .disk: "the disk rejected the write"
        case .duplicate: "the series has another value at that time, as when two processes share a service.instance.id"
        case .future: "the time is more than ten minutes ahead of the console's clock"
        case .malformed:
            "an ID, name, temporality or value is missing or invalid, or there are too many labels or buckets"
        case .outOfOrder: "the series has a later sample"
        case .tooLarge: "the request exceeds the size limit"
        case .tooManySeries: "the limit on series was reached"
        case .tooOld: "the time is missing or before the retention"
        case .truncated: "kept, but without a text, attribute, event or link that exceeds the limits"
        }
    }
}

extension TelemetryStatistics.Drop {
    package var explanation: String { DropReason(rawValue: reason)?.explanation ?? "" }
}
