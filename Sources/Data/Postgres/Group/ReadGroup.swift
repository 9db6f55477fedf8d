import ApusPrimitives
import ApusSQL
import Dispatch

/// The reads that would have waited for a connection, and instead share one, with its snapshot and its round trips.
///
/// Each body runs on its own thread, and resumes its caller when it ends. A body that cannot go on in the group is dismissed:
/// its statement throws, and its job runs again alone.
final class ReadGroup: Sendable {
    /// The statements for which a body waits.
    struct Request: Sendable {
        fileprivate let reader: Reader
        fileprivate let queries: [SQLQuery]

        var job: PostgresJob { reader.job }
    }

    private struct State {
        var requests: [Request] = []
        /// The number of bodies that neither wait for rows nor have ended or been dismissed.
        var computing: Int = 0
        var isOver: Bool = false
    }

    /// Each body takes a thread, and may hold a large result.
    static let maxCount: Int = 32
    /// How long a round trip waits for bodies that are still computing. They can join a later one.
    private static let maxGathering: DispatchTimeInterval = .milliseconds(1)
    private static let dismissal = SQLError(.conflict, "this run of the read was discarded")

    private let state: Locked<State> = Locked(State())
    /// Rings when the first request of a round arrives, and when no body is computing.
    private let bell = DispatchSemaphore(value: 0)
    private let appliedMigrations: [(group: String, name: String)]

    init(on session: PostgresSession) { appliedMigrations = session.appliedMigrations }

    /// Starts the bodies. Call `end` in any case.
    func start(_ jobs: [PostgresJob], of pool: PostgresPool) {
        state.withLock { $0.computing = jobs.count }
        for job in jobs {
            let reader = Reader(job, in: self)
            Task(executorPreference: BodyThreads.shared) { reader.run(returningTo: pool) }
        }
    }

    /// Whether a body is not waiting for the current round trip, but may need a later one.
    var hasOtherBodies: Bool { state.withLock { $0.computing > 0 || !$0.requests.isEmpty } }

    /// Waits for the requests of the next round trip. Returns nil when all bodies have ended.
    func nextRound() -> [Request]? {
        var deadline: DispatchTime?
        var isLate: Bool = false
        while true {
            let (round, hasRequests): ([Request]?, Bool) = state.withLock { state in
                (state.computing == 0 || isLate ? exchange(&state.requests, with: []) : nil, !state.requests.isEmpty)
            }
            if let round { return round.isEmpty ? nil : round }
            if hasRequests, deadline == nil { deadline = .now() + Self.maxGathering }
            isLate = bell.wait(timeout: deadline ?? .distantFuture) == .timedOut
        }
    }

    /// Sends the statements of a round together, and hands out their rows.
    ///
    /// - Throws: an error that has aborted the transaction, after dismissing the bodies of the round.
    func serve(_ round: [Request], on session: PostgresSession) throws {
        var results: [[[SQLRow]]?] = round.map { _ in nil }
        defer {
            state.withLock { $0.computing += results.count { $0 != nil } }
            for (request, rows) in zip(round, results) { request.reader.proceed(with: rows) }
        }
        let isShared: Bool = round.count > 1 || hasOtherBodies
        let replies: [PostgresSession.Replies?] = try round.map { request in
            if request.job.isCancelled || isShared && request.queries.contains(where: session.notes.slowReads.contains)
            {
                return nil
            }
            do {
                return request.queries.count == 1
                    ? [(try session.queue(request.queries[0]), 1)] : try session.queue(mixed: request.queries)
            } catch let error as SQLError where error.code == .needsOwnTransaction {
                // The statement has not been sent, so the transaction is intact.
                session.failure = nil
                return nil
            }
        }
        if replies.contains(where: { $0 != nil }) { try session.roundTrip() }
        results = replies.map { $0?.rowsOfEach }
    }

    /// Dismisses the bodies that wait, and the others at their next statement.
    func end() {
        let waiting: [Request] = state.withLock { state in
            state.isOver = true
            return exchange(&state.requests, with: [])
        }
        for request in waiting { request.reader.proceed(with: nil) }
    }

    /// Notes that a body has stopped computing, and returns whether its request, if any, will get a response.
    private func stop(with request: Request?) -> Bool {
        let (isAccepted, rings): (Bool, Bool) = state.withLock { state in
            guard !state.isOver else { return (false, false) }
            state.computing -= 1
            if let request { state.requests.append(request) }
            return (true, state.computing == 0 || request != nil && state.requests.count == 1)
        }
        if rings { bell.signal() }
        return isAccepted
    }

    /// The connection of one body.
    // Safe: the variables belong to the body's thread, except that the group sets `rows` while that waits for `bell`.
    fileprivate final class Reader: SQLConnection, SQLMigrationCache, @unchecked Sendable {
        let job: PostgresJob
        private let group: ReadGroup
        private let bell = DispatchSemaphore(value: 0)
        private var rows: [[SQLRow]]?
        private var isDismissed: Bool = false
        private var hasEnded: Bool = false

        init(_ job: PostgresJob, in group: ReadGroup) {
            self.job = job
            self.group = group
        }

        func run(returningTo pool: PostgresPool) {
            guard case .read(let body) = job.work else { preconditionFailure("only reads share the open lane") }
            var thrown: (any Error)?
            do { try body(self) } catch { thrown = error }
            hasEnded = true
            // The body may have swallowed the error of its dismissal.
            if isDismissed { return job.isCancelled ? job.resume(CancellationError()) : pool.putBack(job.asLongRead()) }
            _ = group.stop(with: nil)
            job.resume(thrown)
        }

        /// - Parameter rows: nil dismisses the body.
        func proceed(with rows: [[SQLRow]]?) {
            self.rows = rows
            bell.signal()
        }

        func query(_ query: SQLQuery) throws -> [SQLRow] { try self.query(each: [query])[0] }

        func query(each queries: [SQLQuery]) throws -> [[SQLRow]] {
            guard !queries.isEmpty else { return [] }
            for query in queries {
                let word: String = try PostgresConnection.admit(query).word
                // Whatever else a statement does, it would probably abort the transaction, or hold it for long.
                guard word == "SELECT" || word == "WITH", query.resultBound == .limit, query.purpose != .columns else {
                    throw leave()
                }
            }
            if hasEnded { throw SQLError.usedTooLate }
            if !isDismissed, group.stop(with: Request(reader: self, queries: queries)) {
                bell.wait()
                if let rows = rows.take() { return rows }
            }
            isDismissed = true
            throw ReadGroup.dismissal
        }

        func execute(_ query: SQLQuery) throws -> Int { throw leave() }

        func isApplied(_ migration: SQLMigration, lookUp: () throws -> Bool) throws -> Bool {
            try group.appliedMigrations.contains { $0 == (migration.group, migration.name) } || lookUp()
        }

        /// Dismisses the body, and returns the error to throw.
        private func leave() -> SQLError {
            if hasEnded { return .usedTooLate }
            if !exchange(&isDismissed, with: true) { _ = group.stop(with: nil) }
            return ReadGroup.dismissal
        }
    }
}
