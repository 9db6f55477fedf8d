import ApusObservability
import ApusPrimitives
import ApusResilience
import DequeModule

extension SQLDatabase {
    /// Returns a transaction that is called for one input, and runs once for all inputs that wait.
    ///
    ///     let hold = database.batched(key: \Hold.orderID) { holds, connection in … }
    ///     let outcome = try await hold(request)
    ///
    /// Keep the result: it holds the waiting inputs. All batches of one database share their commits.
    ///
    /// - Parameters:
    ///   - key: two inputs with the same key are never passed to one call of `body`.
    ///   - body: gets 1 to 256 inputs in the order of their arrival, and returns one output for each. It may run again, like the
    ///     body of `transaction`, and sees no task-local values of the callers. If it throws, the inputs are halved until
    ///     the one at fault is alone, so return an expected rejection as an output.
    public func batched<Input: Sendable, Output: Sendable, Key: Hashable & Sendable>(
        key: @escaping @Sendable (Input) -> Key,
        _ body: @escaping @Sendable ([Input], any SQLConnection) throws -> [Output]
    ) -> SQLBatch<Input, Output> {
        SQLBatch(on: SQLBatchLane.of(self, writes: true), body: body) { inputs in
            guard inputs.count > 1 else { return inputs.count }
            var keys = Set<Key>(minimumCapacity: inputs.count)
            return inputs.prefix { keys.insert(key($0)).inserted }.count
        }
    }

    /// Returns a batched transaction like `batched(key:_:)`, in which any inputs may be passed together.
    public func batched<Input: Sendable, Output: Sendable>(
        _ body: @escaping @Sendable ([Input], any SQLConnection) throws -> [Output]
    ) -> SQLBatch<Input, Output> {
        SQLBatch(on: SQLBatchLane.of(self, writes: true), body: body) { $0.count }
    }

    /// Returns a batched `read`. Its snapshot is taken after all of its inputs have arrived, so no caller reads stale data.
    public func batchedRead<Input: Sendable, Output: Sendable>(
        _ body: @escaping @Sendable ([Input], any SQLConnection) throws -> [Output]
    ) -> SQLBatch<Input, Output> {
        SQLBatch(on: SQLBatchLane.of(self, writes: false), body: body) { $0.count }
    }
}

/// A transaction or read that is called for one input, and runs once for all inputs that wait. See `SQLDatabase.batched(key:_:)`.
public final class SQLBatch<Input: Sendable, Output: Sendable>: Sendable {
    typealias Body = @Sendable ([Input], any SQLConnection) throws -> [Output]

    struct Call: Sendable {
        let input: Input
        let waiter: Waiter<Output>
        let cancellation: SQLCallCancellation
    }

    let body: Body
    /// Returns how many inputs at the front may be passed to one call of `body`; at least one.
    let countTogether: @Sendable (ArraySlice<Input>) -> Int
    /// Of the latest run of `body`.
    let notes = Locked(SQLSpan.Notes())
    private let lane: SQLBatchLane
    private let waiting = Locked(Deque<Call>())

    init(on lane: SQLBatchLane, body: @escaping Body, countTogether: @escaping @Sendable (ArraySlice<Input>) -> Int) {
        self.lane = lane
        self.body = body
        self.countTogether = countTogether
    }

    /// Runs the body for `input` and returns its output, which is durable by then.
    ///
    /// Cancellation either leaves nothing of this input, or has no effect.
    ///
    /// - Throws: what the body throws for this input alone; `CancellationError`; `SQLError`, which is `overloaded` if 10,000
    ///   inputs are already waiting.
    public func callAsFunction(_ input: Input) async throws -> Output {
        guard TelemetryRecorder.isOn else { return try await wait(with: input) }
        return try await SQLSpan.measured(notes: { notes.withLock { $0 } }) { try await wait(with: input) }
    }

    private func wait(with input: Input) async throws -> Output {
        let cancellation = SQLCallCancellation()
        return try await withTaskCancellationHandler {
            try await Waiter<Output>.wait { enqueue(Call(input: input, waiter: $0, cancellation: cancellation)) }
        } onCancel: {
            cancellation.request()
            lane.interruptIfCancelled()
        }
    }

    private func enqueue(_ call: Call) {
        let ahead = waiting.withLock { waiting in
            defer { if waiting.count < SQLBatchLimits.maxWaiting { waiting.append(call) } }
            return waiting.count
        }
        guard ahead < SQLBatchLimits.maxWaiting else {
            return call.waiter.answer(.failure(SQLError(.overloaded, "\(ahead) inputs are already waiting")))
        }
        SQLBatchScheduler.shared.add(1, to: lane, from: ahead == 0 ? self : nil)
    }
}

extension SQLBatch: SQLBatchSource {
    func takePart() -> (any SQLBatchPart)? {
        let (taken, left) = waiting.withLock { waiting in
            let taken = Array(waiting.prefix(SQLBatchLimits.maxInputs))
            waiting.removeFirst(taken.count)
            return (taken, waiting.count)
        }
        if left > 0 { SQLBatchScheduler.shared.add(left, to: lane, from: self) }
        let calls = taken.filter { $0.waiter.begin() }
        return calls.isEmpty ? nil : SQLBatchCalls(calls, of: self)
    }
}

enum SQLBatchLimits {
    static let maxInputs = 256
    static let maxWaiting = 10_000
}
