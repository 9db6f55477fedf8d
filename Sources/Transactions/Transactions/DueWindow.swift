/// Speeds up the search for due sagas during a backlog, by limiting the range of due times that it covers.
///
/// Each saga that ends leaves a dead entry in the index of due times. PostgreSQL cannot remove these entries while
/// another session holds a snapshot. An unrestricted search has to scan them, which is slow.
///
/// So most searches have a lower bound, shortly before the oldest due saga that the previous search found. That can
/// miss a saga whose transaction was slow to commit, so one search per second is unrestricted.
struct DueWindow: Sendable {
    static let all: ClosedRange<Int64> = Int64.min...(SagaStore.never - 1)
    /// The interval between unrestricted searches.
    private static let intervalMilliseconds: Int64 = 1_000
    private static let marginMilliseconds: Int64 = 1_000

    private var completeAt: Int64?
    private var oldestDue: Int64 = 0

    /// Returns the range of due times that the next search for sagas should cover, in milliseconds since 1970. For
    /// speed, the range starts shortly before `oldestDue`, the due time of the oldest saga in the previous search. Once
    /// a second, the range covers all times, so that no saga is missed for long.
    func times(at now: Int64) -> ClosedRange<Int64> {
        guard let completeAt, (0..<Self.intervalMilliseconds).contains(now - completeAt) else { return Self.all }
        return (min(oldestDue, now) - Self.marginMilliseconds)...(now + Self.marginMilliseconds)
    }

    mutating func record(_ times: ClosedRange<Int64>, oldestDue: Int64?, at now: Int64) {
        if times == Self.all { completeAt = now }
        self.oldestDue = oldestDue ?? now
    }
}
