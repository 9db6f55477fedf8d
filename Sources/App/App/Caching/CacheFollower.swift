import ApusChannels
import ApusPrimitives

/// Applies a component's log of invalidations to its caches in one process.
///
/// Nothing polls. A read of a cache first checks the log, unless a check has begun recently enough. So an idle replica makes no
/// query, and one that cannot reach its database serves nothing from memory.
final class CacheFollower: Sendable {
    /// Drops a key from one cache, or all keys for nil.
    typealias Drop = @Sendable (_ key: String?) -> Void

    /// A read of the log. It sees every commit from before its beginning.
    private struct Check {
        var number: Int = 0
        var began: MonotonicTime = .zero
    }

    private struct Target {
        let drop: Drop
    }

    private struct State {
        var caches: [String: Target] = [:]
        var position: Int64?
        var lastBegun: Check = Check()
        var lastApplied: Check = Check()
        /// Checks with a lower number are known to be out of date.
        var firstValid: Int = 1
        /// Whether every read checks the log, because the database does not report the ends of its transactions, as in `App.test`.
        var checksAlways: Bool = false
        /// The `Partition.State.slotChanges` for which the entries are valid.
        var slotChanges: Int = 0

        func isRecent(_ check: Check, within lag: Duration, at now: MonotonicTime) -> Bool {
            !checksAlways && lag > .zero && check.number >= firstValid && now - check.began < lag
        }
    }

    private static let timeout: Duration = .seconds(5)

    let log: CacheLog
    /// Has an element after a transaction of this process has invalidated something.
    let commits: Channel<Void> = Channel(capacity: 1)
    private let partition: Partition?
    private let time: TimeSource
    private let state: Locked<State> = Locked(State())
    private let checks: SingleFlight<Bool, Void> = SingleFlight()

    init(of log: CacheLog, in partition: Partition?, time: TimeSource) {
        self.log = log
        self.partition = partition
        self.time = time
    }

    func add(_ cache: String, drop: @escaping Drop) { state.withLock { $0.caches[cache] = Target(drop: drop) } }

    /// Returns once the caches reflect every invalidation that committed at least `lag` before the call.
    func catchUp(within lag: Duration) async throws {
        if let partition { followSlots(of: partition) }
        let now: MonotonicTime = time.now()
        let needed: Int? = state.withLock { state in
            if state.isRecent(state.lastApplied, within: lag, at: now) { return nil }
            return state.lastBegun.number + (state.isRecent(state.lastBegun, within: lag, at: now) ? 0 : 1)
        }
        guard let needed else { return }
        while state.withLock({ $0.lastApplied.number < needed }) {
            try await checks.run(true) { try await self.check() }
        }
    }

    /// Makes the next read check the log.
    func expire() { state.withLock { $0.firstValid = $0.lastBegun.number + 1 } }

    /// Adds an invalidation to the log, and applies it in this process at the end of the transaction.
    func invalidate(_ invalidation: CacheLog.Invalidation, in sql: any SQLConnection) throws {
        try log.append(invalidation, in: sql)
        if TransactionEnd.current == nil { state.withLock { $0.checksAlways = true } }
        // It is applied after an error too, because the outcome of the commit may be unknown.
        TransactionEnd.perform { [self] in
            apply([invalidation])
            _ = commits.trySend(())
        }
    }

    private func check() async throws {
        let (check, position): (Check, Int64?) = state.withLock { state in
            state.lastBegun = Check(number: state.lastBegun.number + 1, began: time.now())
            return (state.lastBegun, state.position)
        }
        // The check serves all its readers, so it must not inherit the deadline of the first.
        let page: CacheLog.Page = try await Deadline.$current.withValue(nil) {
            try await Deadline.within(Self.timeout, on: time) { [log] in try await log.page(after: position) }
        }
        apply(page.changes)
        state.withLock { state in
            // A check whose readers have all left may end after a later one.
            guard check.number > state.lastApplied.number else { return }
            state.lastApplied = check
            state.position = page.end
        }
    }

    /// Empties the caches after slots have moved. A key that has come back was invalidated in the log of another partition.
    private func followSlots(of partition: Partition) {
        let changes: Int = partition.state.withLock { $0.slotChanges }
        guard state.withLock({ $0.slotChanges < changes }) else { return }
        apply(nil)
        state.withLock { $0.slotChanges = max($0.slotChanges, changes) }
    }

    /// - Parameter changes: nil for all keys of all caches.
    private func apply(_ changes: [CacheLog.Invalidation]?) {
        let caches: [String: Target] = state.withLock { $0.caches }
        guard let changes else { return caches.values.forEach { $0.drop(nil) } }
        for change in changes { caches[change.cache]?.drop(change.key) }
    }
}
