import ApusResilience

/// Calls of one batch that run in the same transaction.
struct SQLBatchPart: Sendable {
    let calls: [SQLBatchCall]
    let queue: SQLBatchQueue

    var count: Int { calls.count }
    var isCancelled: Bool { calls.allSatisfy(\.isCancelled) }

    func run(on connection: any SQLConnection) throws { try queue.run(calls, on: connection) }

    func resumeCallers(_ error: (any Error)?) {
        for call in calls { call.waiter?.answer(error.map(Result.failure) ?? .success(())) }
    }

    func halves() -> [SQLBatchPart] {
        [calls[..<(count / 2)], calls[(count / 2)...]].map { SQLBatchPart(calls: Array($0), queue: queue) }
    }

    /// Resumes the cancelled callers, after a rollback, and returns the others.
    func droppingCancelled() -> SQLBatchPart? {
        let kept = calls.filter { call in
            guard call.isCancelled else { return true }
            call.waiter?.answer(.failure(CancellationError()))
            return false
        }
        return kept.isEmpty ? nil : SQLBatchPart(calls: kept, queue: queue)
    }
}
