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
    @inlinable
    public func batched<Input: Sendable, Output: Sendable, Key: Hashable & Sendable>(
        key: @escaping @Sendable (Input) -> Key,
        _ body: @escaping @Sendable ([Input], any SQLConnection) throws -> [Output]
    ) -> SQLBatch<Input, Output> {
        SQLBatch(on: self, writes: true, body: body) { inputs in
            guard inputs.count > 1 else { return inputs.count }
            var keys = Set<Key>(minimumCapacity: inputs.count)
            return inputs.prefix { keys.insert(key($0)).inserted }.count
        }
    }

    /// Returns a batched transaction like `batched(key:_:)`, in which any inputs may be passed together.
    @inlinable
    public func batched<Input: Sendable, Output: Sendable>(
        _ body: @escaping @Sendable ([Input], any SQLConnection) throws -> [Output]
    ) -> SQLBatch<Input, Output> {
        SQLBatch(on: self, writes: true, body: body) { $0.count }
    }

    /// Returns a batched `read`. Its snapshot is taken after all of its inputs have arrived, so no caller reads stale data.
    @inlinable
    public func batchedRead<Input: Sendable, Output: Sendable>(
        _ body: @escaping @Sendable ([Input], any SQLConnection) throws -> [Output]
    ) -> SQLBatch<Input, Output> {
        SQLBatch(on: self, writes: false, body: body) { $0.count }
    }
}

/// A transaction or read that is called for one input, and runs once for all inputs that wait. See `SQLDatabase.batched(key:_:)`.
public final class SQLBatch<Input: Sendable, Output: Sendable>: Sendable {
    // Safe: only the lane's current transaction writes `output`, and the caller reads it after it was resumed.
    @usableFromInline final class Call: SQLBatchCall, @unchecked Sendable {
        @usableFromInline let input: Input
        @usableFromInline var output: Output?

        @inlinable
        init(input: Input) {
            self.input = input
        }
    }

    @usableFromInline let queue: SQLBatchQueue

    /// - Parameter countTogether: returns how many inputs at the front may be passed to one call of `body`; at least one.
    @inlinable
    init(
        on database: any SQLDatabase, writes: Bool,
        body: @escaping @Sendable ([Input], any SQLConnection) throws -> [Output],
        countTogether: @escaping @Sendable ([Input]) -> Int
    ) {
        queue = SQLBatchQueue(on: database, writes: writes) { calls, connection in
            var inputs = calls.map { unsafeDowncast($0, to: Call.self).input }
            var done = 0
            while !inputs.isEmpty {
                let count = countTogether(inputs)
                let outputs = try body(count == inputs.count ? inputs : Array(inputs.prefix(count)), connection)
                guard outputs.count == count else {
                    throw SQLError(.misuse, "a batch returned \(outputs.count) outputs for \(count) inputs")
                }
                for index in 0..<count { unsafeDowncast(calls[done + index], to: Call.self).output = outputs[index] }
                inputs.removeFirst(count)
                done += count
            }
        }
    }

    /// Runs the body for `input` and returns its output, which is durable by then.
    ///
    /// Cancellation either leaves nothing of this input, or has no effect.
    ///
    /// - Throws: what the body throws for this input alone; `CancellationError`; `SQLError`, which is `overloaded` if 10,000
    ///   inputs are already waiting.
    @inlinable
    public func callAsFunction(_ input: Input) async throws -> Output { try await callAsFunction(input, timer: nil) }

    /// - Parameter timer: estimates how long the input takes, which limits the size of its batch.
    @inlinable @inline(__always)
    package func callAsFunction(_ input: Input, timer: SQLBodyTimer?) async throws -> Output {
        let call = Call(input: input)
        try await queue.run(call, timer: timer)
        guard let output = call.output.take() else { throw SQLError(.unknown, "a batch ended without an output") }
        return output
    }
}
