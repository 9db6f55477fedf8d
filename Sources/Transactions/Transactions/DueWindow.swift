/// Speeds up the search for due sagas during a backlog, by limiting the range of due times that it covers.
///
/// Each saga that ends leaves a dead entry in the index of due times. PostgreSQL cannot remove these entries while
/// another session holds a snapshot. An unrestricted search has to scan them, which is slow.
///
/// So most searches have a lower bound, shortly before the oldest due saga that the previous search found. That can
/// miss a saga whose transaction was slow to commit, so one search per second is unrestricted.
struct DueWindow: Sendable {
    static let all: ClosedRange<Int64> = Int64.min...(SagaStore.never - 1)
    /// The interval between unrestricted searches. A restricted search's range is also widened by this much at each
    /// end.
    private static let spanMilliseconds: Int64 = 1_000

    private var completeAt: Int64?
    private var oldestDue: Int64 = 0

    /// Returns the due times for which to search sagas, in milliseconds since 1970. For speed, the range usually
    /// reaches only from the oldest recently found saga to now. Every second, one search gets the full range instead.
    func times(at now: Int64) -> ClosedRange<Int64> {
        guard let completeAt, (0..<Self.spanMilliseconds).contains(now - completeAt) else { return Self.all }
        return (min(oldestDue, now) - Self.spanMilliseconds)...(now + Self.spanMilliseconds)
    }

    mutating func record(_ times: ClosedRange<Int64>, oldestDue: Int64?, at now: Int64) {
        if times == Self.all { completeAt = now }
        self.oldestDue = oldestDue ?? now
    }
}
