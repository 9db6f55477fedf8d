/// The range of due times that `SagaStore.claim` searches while sagas are queuing, when it is called frequently.
///
/// While another session holds a snapshot, PostgreSQL keeps the index entries of every saga that has ended since, and a
/// search of all due times scans them all. So only one claim per second does a complete search, which finds the sagas
/// that the windowed searches miss: those whose due time was already old when they were committed.
struct DueWindow: Sendable {
    static let all: ClosedRange<Int64> = Int64.min...(SagaStore.never - 1)
    /// The interval between complete searches, and the margin on both sides of a windowed search.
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
