/// Narrows the range of due times that `SagaStore.claim` searches during a backlog, when claims are frequent.
///
/// While another PostgreSQL session holds a snapshot, the index keeps a dead entry for each saga that ends. A search of
/// all due times has to scan those entries, so only one claim per second does that full search. The full search finds
/// the sagas that the narrow searches miss: those whose row was committed with a due time before the narrow range.
struct DueWindow: Sendable {
    static let all: ClosedRange<Int64> = Int64.min...(SagaStore.never - 1)
    /// The interval between searches of all due times, and also the margin added to each end of a narrowed range.
    private static let spanMilliseconds: Int64 = 1_000

    private var completeAt: Int64?
    private var oldestDue: Int64 = 0

    /// Returns the times to search, in milliseconds since 1970.
    func times(at now: Int64) -> ClosedRange<Int64> {
        guard let completeAt, (0..<Self.spanMilliseconds).contains(now - completeAt) else { return Self.all }
        return (min(oldestDue, now) - Self.spanMilliseconds)...(now + Self.spanMilliseconds)
    }

    mutating func record(_ times: ClosedRange<Int64>, oldestDue: Int64?, at now: Int64) {
        if times == Self.all { completeAt = now }
        self.oldestDue = oldestDue ?? now
    }
}
