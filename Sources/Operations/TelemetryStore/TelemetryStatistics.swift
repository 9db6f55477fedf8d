/// How full a `TelemetryStore` is, and what it has dropped since it was opened.
package struct TelemetryStatistics: Hashable, Sendable, Codable {
    /// Records that were not kept. The store's metric `apus_console_dropped_total` has the same labels.
    package struct Drop: Hashable, Sendable, Codable {
        /// `spans`, `logs`, `samples`, `exemplars` or `metadata`, or `requests` for requests that could not be decoded.
        package var signal: String
        /// `behind`, `disk`, `too_old`, `future`, `out_of_order`, `duplicate`, `too_many_series`, `malformed` or
        /// `too_large`; or `truncated` for records that were kept without a part that was too long.
        package var reason: String
        package var count: Int
    }

    package var bytesOnDisk = 0
    /// The bytes of torn or damaged writes that were found when the store was opened.
    package var damagedBytes = 0
    /// The number of series. A histogram counts as one.
    package var series = 0
    /// The dropped records, sorted by signal and then by reason.
    package var dropped: [Drop] = []

    mutating func drop(_ count: Int, of signal: String, _ reason: DropReason) {
        if let known = dropped.firstIndex(where: { $0.signal == signal && $0.reason == reason.rawValue }) {
            dropped[known].count += count
        } else {
            dropped.append(Drop(signal: signal, reason: reason.rawValue, count: count))
            dropped.sort { ($0.signal, $0.reason) < ($1.signal, $1.reason) }
        }
    }
}

enum DropReason: String, Error {
    case behind, disk, duplicate, future, malformed, truncated
    case tooLarge = "too_large"
    case tooOld = "too_old"
    case outOfOrder = "out_of_order"
    case tooManySeries = "too_many_series"
}
