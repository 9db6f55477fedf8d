import ApusPrimitives
import ApusResilience
import Synchronization

/// A batch with waiting inputs, without its types.
protocol SQLBatchSource: Sendable {
    /// Returns the oldest inputs, whose callers can then no longer leave by themselves; nil if all have left.
    func takePart() -> (any SQLBatchPart)?
}

/// Inputs of one batch that run in the same transaction, without their types.
protocol SQLBatchPart: Sendable {
    var count: Int { get }
    var hasCancelled: Bool { get }

    /// Runs the body, and keeps its outputs in place of those of an earlier run.
    func run(on connection: any SQLConnection) throws
    /// Resumes the callers with the error, or with their outputs if there is none.
    func answer(_ error: (any Error)?)
    /// Returns the first and the second half, for two inputs or more.
    func halves() -> [any SQLBatchPart]
    /// Resumes the cancelled callers, after a rollback, and returns the others.
    func droppingCancelled() -> (any SQLBatchPart)?
}

/// Records that a caller was cancelled after its input had begun, which its `Waiter` ignores.
final class SQLCallCancellation: Sendable {
    private let flag = Atomic(false)

    var isRequested: Bool { flag.load(ordering: .sequentiallyConsistent) }

    func request() { flag.store(true, ordering: .sequentiallyConsistent) }
}

struct SQLBatchCalls<Input: Sendable, Output: Sendable>: SQLBatchPart {
    private let calls: [SQLBatch<Input, Output>.Call]
    private let batch: SQLBatch<Input, Output>
    private let outputs = Locked<[Output]>([])

    init(_ calls: [SQLBatch<Input, Output>.Call], of batch: SQLBatch<Input, Output>) {
        self.calls = calls
        self.batch = batch
    }

    var count: Int { calls.count }
    var hasCancelled: Bool { calls.contains { $0.cancellation.isRequested } }

    func run(on connection: any SQLConnection) throws {
        let inputs = calls.map { $0.input }
        var results: [Output] = []
        while results.count < inputs.count {
            let rest = inputs[results.count...]
            let together = Array(rest.prefix(batch.countTogether(rest)))
            let returned = try SQLSpan.noting(in: batch.notes) { try batch.body(together, connection) }
            guard returned.count == together.count else {
                throw SQLError(.misuse, "a batch returned \(returned.count) outputs for \(together.count) inputs")
            }
            if results.isEmpty { results = returned } else { results += returned }
        }
        outputs.withLock { $0 = results }
    }

    func answer(_ error: (any Error)?) {
        if let error {
            for call in calls { call.waiter.answer(.failure(error)) }
        } else {
            for (call, output) in zip(calls, outputs.withLock { $0 }) { call.waiter.answer(.success(output)) }
        }
    }

    func halves() -> [any SQLBatchPart] {
        [calls[..<(count / 2)], calls[(count / 2)...]].map { SQLBatchCalls(Array($0), of: batch) }
    }

    func droppingCancelled() -> (any SQLBatchPart)? {
        var kept: [SQLBatch<Input, Output>.Call] = []
        for call in calls {
            if call.cancellation.isRequested {
                call.waiter.answer(.failure(CancellationError()))
            } else {
                kept.append(call)
            }
        }
        return kept.isEmpty ? nil : SQLBatchCalls(kept, of: batch)
    }
}
