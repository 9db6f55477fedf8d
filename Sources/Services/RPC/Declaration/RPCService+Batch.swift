extension RPCService {
    /// Adds a handler that receives calls in batches: up to 256 calls that arrive together, over any protocol. A lone
    /// call is a batch of one and does not wait for further calls. Batches run concurrently.
    ///
    ///     service.on(batch: Stock.count) { calls in
    ///         let counts = try await store.counts(of: calls.map(\.input))
    ///         return counts.map { $0.map(Result.success) ?? .failure(Problem.notFound("No such product.")) }
    ///     }
    ///
    /// Middleware, admission control and metrics apply to each call. Each `RPCCall` has its own caller and trace. Each
    /// batch runs in its own task, with the latest deadline and the highest priority among its calls. A call that is
    /// cancelled or passes its deadline ends immediately. If all calls of a batch end that way, the batch's task is
    /// cancelled.
    ///
    /// - Parameter handler: returns one result for each call, in order. If the number of results is wrong, all calls
    ///   fail with 500. If the handler throws, all calls fail with its error.
    public mutating func on<Input, Output>(
        batch method: RPCMethod<Input, Output>,
        _ handler: @escaping @Sendable ([RPCCall<Input>]) async throws -> [Result<Output, any Error>]
    ) {
        let queue = BatchQueue(handler)
        on(method, batchQueue: queue) { try await queue.output(for: $0) }
    }

    /// Adds a batch handler that gets each distinct input once; calls with equal inputs share its result.
    ///
    /// Use this only if the response does not depend on the caller. The method must be declared safe or idempotent. In
    /// all other respects this behaves like `on(batch:_:)`.
    ///
    /// - Parameter handler: returns one result for each input, in order.
    public mutating func on<Input: Hashable, Output>(
        distinctBatch method: RPCMethod<Input, Output>,
        _ handler: @escaping @Sendable ([Input]) async throws -> [Result<Output, any Error>]
    ) {
        precondition(
            method.signature.effect != .other, "\(method.signature.name) must be safe or idempotent to merge its calls")
        on(batch: method) { calls in
            var inputs: [Input] = []
            var known: [Input: Int] = [:]
            let positions = calls.map { call in
                if let position = known[call.input] { return position }
                known[call.input] = inputs.count
                inputs.append(call.input)
                return inputs.count - 1
            }
            let results = try await handler(inputs)
            try BatchCountError.check(results: results.count, inputs: inputs.count)
            return positions.map { results[$0] }
        }
    }
}
