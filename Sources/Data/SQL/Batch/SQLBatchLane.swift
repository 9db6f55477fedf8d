import ApusChannels
import ApusPrimitives

/// Runs either all write batches or all read batches of a database. They share one transaction at a time.
final class SQLBatchLane: Identifiable, Sendable {
    private struct Key: Hashable {
        let database: ObjectIdentifier
        let writes: Bool
    }

    private struct Reference {
        weak var lane: SQLBatchLane?
    }

    private struct Attempt {
        var number = 0
        var parts: [SQLBatchPart] = []
        var task: Task<Void, Never>?
    }

    private static let all = Locked<[Key: Reference]>([:])

    let scheduler: SQLBatchScheduler = .current
    private let database: any SQLDatabase
    private let writes: Bool
    private let attempt = Locked(Attempt())

    private init(_ database: any SQLDatabase, writes: Bool) {
        self.database = database
        self.writes = writes
    }

    /// A database that is a value has no identity, so each of its batches gets a lane of its own.
    static func of(_ database: any SQLDatabase, writes: Bool) -> SQLBatchLane {
        guard type(of: database) is AnyClass else { return SQLBatchLane(database, writes: writes) }
        let key = Key(database: ObjectIdentifier(database as AnyObject), writes: writes)
        return all.withLock { all in
            if let lane = all[key]?.lane { return lane }
            all = all.filter { $0.value.lane != nil }
            let lane = SQLBatchLane(database, writes: writes)
            all[key] = Reference(lane: lane)
            return lane
        }
    }

    /// Runs the inputs that wait in `sources`, and then reports to the scheduler.
    func start(_ sources: [SQLBatchQueue]) {
        start([sources.compactMap { $0.takePart() }])
    }

    /// Passes a cancellation on to the engine, which may be waiting for a lock or a server, once no caller needs the result.
    func interruptIfCancelled() {
        let attempt = attempt.withLock { $0 }
        if attempt.parts.allSatisfy(\.isCancelled) { attempt.task?.cancel() }
    }

    /// - Parameter groups: the transactions that are still to run, in order.
    private func start(_ groups: [[SQLBatchPart]]) {
        let groups = groups.filter { !$0.isEmpty }
        guard let parts = groups.first else { return scheduler.finish(self, count: 0) }
        let number = attempt.withLock { attempt in
            attempt.parts = parts
            return attempt.number
        }
        let task = Task.startImmediatelyDetached { [self] in
            let (error, again) = await run(parts)
            attempt.withLock { $0 = Attempt(number: number + 1) }
            let rest = (again ?? []) + groups.dropFirst()
            // Before resuming the callers, so that the next lane runs concurrently with them.
            if rest.isEmpty { scheduler.finish(self, count: parts.reduce(0) { $0 + $1.count }) }
            if again == nil { for part in parts { part.resumeCallers(error) } }
            if !rest.isEmpty { start(rest.map { $0.compactMap { $0.droppingCancelled() } }) }
        }
        attempt.withLock { if $0.number == number { $0.task = task } }
        interruptIfCancelled()
    }

    /// - Returns: the transactions to run instead of this one, or nil if the callers get the result.
    private func run(_ parts: [SQLBatchPart]) async -> (error: (any Error)?, again: [[SQLBatchPart]]?) {
        let hasThrown = Locked(false)
        let body: @Sendable (any SQLConnection) throws -> Void = { connection in
            hasThrown.withLock { $0 = true }
            for part in parts { try part.run(on: connection) }
            hasThrown.withLock { $0 = false }
        }
        do {
            if writes { try await database.transaction(body) } else { try await database.read(body) }
            return (nil, nil)
        } catch is CancellationError where Task.isCancelled {
            return (CancellationError(), nil)
        } catch {
            // Only a transaction that was certainly rolled back may run again.
            guard (error as? SQLError)?.isAboutStatement ?? hasThrown.withLock({ $0 }) else { return (error, nil) }
            if parts.count > 1 { return (nil, parts.map { [$0] }) }
            return parts[0].count > 1 ? (nil, parts[0].halves().map { [$0] }) : (error, nil)
        }
    }
}
