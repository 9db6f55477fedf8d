import ApusApp
import ApusChannels
import ApusPrimitives

/// A transaction on PostgreSQL whose statements are too slow for a group, so that it runs beside the turn.
struct SlowTransaction {
    typealias Body = @Sendable (any SQLConnection) throws -> Void

    private let state: Locked<(runs: Int, mayEnd: Bool)>
    private let task: Task<Void, any Error>

    /// How often the body has begun.
    var runs: Int { state.withLock { $0.runs } }

    /// Returns after `begin` and one slow statement have run.
    ///
    /// - Parameter steps: the number of slow statements after which it ends even without `finish`.
    static func start(
        in database: any SQLDatabase, steps: Int = 100, begin: @escaping Body, end: @escaping Body = { _ in }
    )
        async throws -> SlowTransaction
    {
        let state = Locked((runs: 0, mayEnd: false))
        let isOpen = Signal<Void>()
        let task = Task {
            defer { isOpen.send() }
            try await database.transaction { sql in
                state.withLock { $0.runs += 1 }
                try begin(sql)
                for _ in 0..<steps where !state.withLock({ $0.mayEnd }) {
                    _ = try sql.query("SELECT 1 FROM pg_sleep(0.4)")
                    isOpen.send()
                }
                try end(sql)
            }
        }
        try await isOpen.value
        return SlowTransaction(state: state, task: task)
    }

    /// Lets the body end, without waiting for the commit.
    func release() { state.withLock { $0.mayEnd = true } }

    /// Lets the body end, and waits for the commit.
    func finish() async throws {
        release()
        try await task.value
    }
}
