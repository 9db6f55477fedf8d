package import ApusObservability
import ApusPrimitives
public import ApusSQL

/// A database write that many sagas perform as one batch.
///
/// A coordinator saves the progress of several sagas in one database transaction. Sagas that share a `SagaWrites` each
/// add an input with `SagaContext.atCommit(writes, input)`. The `body` closure then runs in that transaction, and gets
/// all those inputs in one array.
public struct SagaWrites<Input: Sendable>: Sendable {
    let body: SagaWrite.Body

    /// - Parameter body: gets 1 to 256 inputs, each from a different saga. If it throws, it is called again with each
    ///   half of the inputs, until the failing input is found. Only the saga step that supplied that input fails.
    public init(_ body: @escaping @Sendable ([Input], any SQLConnection) throws -> Void) {
        self.init(timer: nil, body)
    }

    /// Creates a batched write. If `timer` is not nil, `body` is isolated: its errors and `SET LOCAL` statements do not
    /// affect the other sagas in the same transaction.
    ///
    /// - Parameter timer: measures how long `body` takes, so that a slow `body` gets smaller batches. Pass nil for an
    ///   ordinary write, which is neither measured nor isolated.
    package init(timer: SQLBodyTimer?, _ body: @escaping @Sendable ([Input], any SQLConnection) throws -> Void) {
        self.body = SagaWrite.Body(timer: timer) { erased, connection in
            var inputs: [Input] = []
            inputs.reserveCapacity(erased.count)
            for input in erased { if let input = input as? Input { inputs.append(input) } }
            try body(inputs, connection)
        }
    }
}

extension SagaContext {
    /// Runs `body` on the coordinator's database, in the same transaction that records this attempt's success.
    ///
    /// Either the writes and the success are both stored, or neither is. Nothing is written if the attempt throws or
    /// times out, or if the coordinator has lost its claim.
    ///
    /// If `body` throws, the attempt fails with that error. The step's other effects have already happened by then, so
    /// the step is compensated if the saga rolls back.
    ///
    /// A step with writes is always saved before the next one begins, even if `Saga.checkpoints` would skip that save.
    ///
    /// Call this method before the step returns, and only on a context that a coordinator has passed to a step.
    ///
    /// - Parameter body: runs again if the transaction is retried. It sees no task-local values. Several bodies of one
    ///   attempt run in the order of the calls.
    public func atCommit(_ body: @escaping @Sendable (any SQLConnection) throws -> Void) {
        atCommit(SagaWrite.single, SagaWrite.Single(run: body))
    }

    /// Like `atCommit(_:)`, but batched across sagas. `writes` receives `input` together with the inputs of the other
    /// sagas that are saved in the same transaction.
    public func atCommit<Input>(_ writes: SagaWrites<Input>, _ input: Input) {
        guard let list = self.writes.list else {
            preconditionFailure("atCommit needs the context that a coordinator has passed to the step")
        }
        let write = SagaWrite(body: writes.body, input: input, ticket: self.writes.ticket)
        list.withLock { $0.append(write) }
    }
}

/// The input of `Saga.writesAtEnd`.
package struct SagaEnd<State: Sendable>: Sendable {
    package let state: State
    package let status: SagaStatus
    /// The span of the saga, which the transaction cannot take from its task.
    package let trace: TraceContext?
}

extension SagaWrites {
    /// Returns a write that belongs to the whole saga, and so has no attempt's ticket.
    func write(_ input: Input) -> SagaWrite { SagaWrite(body: body, input: input, ticket: 0) }
}

/// A database write that a step has registered with `SagaContext.atCommit`.
struct SagaWrite: Sendable {
    /// The closure that performs a write. `run` takes an array of inputs, so that one call can serve several sagas.
    final class Body: Sendable {
        let timer: SQLBodyTimer?
        let run: @Sendable ([any Sendable], any SQLConnection) throws -> Void

        init(timer: SQLBodyTimer?, _ run: @escaping @Sendable ([any Sendable], any SQLConnection) throws -> Void) {
            self.timer = timer
            self.run = run
        }
    }

    struct Collector: Hashable, Sendable {
        /// The uncommitted writes of all running attempts of the saga. This attempt's writes are marked with `ticket`.
        var list: Locked<[SagaWrite]>?
        var ticket = 0

        func take() -> [SagaWrite] {
            list?.withLock { all in
                if all.allSatisfy({ $0.ticket == ticket }) { return exchange(&all, with: []) }
                defer { all.removeAll { $0.ticket == ticket } }
                return all.filter { $0.ticket == ticket }
            } ?? []
        }

        // Always equal, so that this field of `SagaContext` is ignored when contexts are compared.
        static func == (_: Self, _: Self) -> Bool { true }
        func hash(into _: inout Hasher) {}
    }

    fileprivate struct Single: Sendable {
        let run: @Sendable (any SQLConnection) throws -> Void
    }

    fileprivate static let single = SagaWrites<Single>(timer: SQLBodyTimer()) { writes, connection in
        try connection.run(all: writes.map(\.run))
    }

    let body: Body
    let input: any Sendable
    /// Identifies the step attempt that registered this write. Parallel steps of a saga have different tickets.
    let ticket: Int
    private let crashScope: CrashScope? = CrashScope.current

    /// Runs the writes of several step attempts in batches: the first write of each attempt, then the second write of
    /// each, and so on. This keeps each attempt's own writes in order.
    ///
    /// - Parameter shared: the savepoints of `connection` if other sagas share its transaction, and otherwise nil.
    static func run(_ attempts: [[SagaWrite]], in connection: any SQLConnection, shared: (any SQLSavepoints)?) throws {
        for position in 0..<(attempts.reduce(0) { max($0, $1.count) }) {
            var groups: [(body: Body, writes: [SagaWrite])] = []
            var groupIndices: [ObjectIdentifier: Int] = [:]
            for writes in attempts where position < writes.count {
                let write = writes[position]
                if let index = groupIndices[ObjectIdentifier(write.body)] {
                    groups[index].writes.append(write)
                } else {
                    groupIndices[ObjectIdentifier(write.body)] = groups.count
                    groups.append((write.body, [write]))
                }
            }
            do {
                for group in groups {
                    try CrashScope.runBatch(group.writes, scope: { $0.crashScope }) { writes in
                        func runBody() throws { try group.body.run(writes.map(\.input), connection) }
                        guard let timer = group.body.timer else { return try runBody() }
                        try timer.measure(writes.count) { try shared?.runShared(runBody) ?? runBody() }
                    }
                }
            } catch let error where !(error is SQLError || error is CancellationError) {
                // Wrap only the body's own errors. An `SQLError` stays unwrapped, so that a conflict can be retried.
                throw SagaWriteError(cause: error)
            }
        }
    }
}

/// A step's `atCommit` writes have failed, so the saga's progress was not saved either.
struct SagaWriteError: Error {
    let cause: any Error
}
