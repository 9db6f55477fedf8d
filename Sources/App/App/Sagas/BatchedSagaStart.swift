/// Starts sagas whose writes share their statements. See `SagaHandle.batchedStart(key:_:)`.
public struct BatchedSagaStart<State: Codable & Sendable, Input: Sendable>: Sendable {
    fileprivate let saga: SagaHandle<State>
    fileprivate let batch: SQLBatch<MarkedWork<Input>, Result<SQLRow?, any Error>>

    /// Stores a saga like `SagaHandle.start(id:_:writes:)`, and passes `input` to the writes unless it is a repetition.
    ///
    /// - Returns: false for a repetition.
    /// - Throws: as `SagaHandle.start(id:_:writes:)`; the error that the writes have returned for this input.
    @discardableResult
    public func callAsFunction(id: String, _ state: State, with input: Input) async throws -> Bool {
        try await saga.start(id: id, state: state) { key, markers in
            let work = MarkedWork<Input>(id: key, markers: markers, value: input)
            guard let keyed = saga.app.database as? KeyedDatabase else { return try await batch(work).get() }
            return try await keyed.withPass { try await batch(work).get() }
        }
    }
}

extension SagaHandle {
    /// Returns a form of `start` whose writes get the inputs of all starts that wait, so that their statements can be batched.
    ///
    /// Create it in `build`, and keep it.
    ///
    /// - Parameters:
    ///   - key: two inputs with the same key are never passed to one call of `writes`.
    ///   - writes: gets 1 to 256 inputs, without a `Caller` or a current partition key. It returns for each nil, or the error that
    ///     rejects its start. What it has written is committed either way. If it throws, it runs again with fewer inputs.
    public func batchedStart<Input: Sendable>(
        key: @escaping @Sendable (Input) -> String,
        _ writes: @escaping @Sendable ([Input], any SQLConnection) throws -> [(any Error)?]
    ) -> BatchedSagaStart<State, Input> {
        let batch: SQLBatch<MarkedWork<Input>, Result<SQLRow?, any Error>> = app.database.batched(
            key: { (work: MarkedWork<Input>) in key(work.value) },
            { works, sql in
                var errors: [Int: any Error] = [:]
                let found: [SQLRow?] = try MarkedWork.perform(works, in: sql) { due in
                    guard !due.isEmpty else { return [] }
                    let results: [(any Error)?] = try writes(due.map { works[$0].value }, sql)
                    guard results.count == due.count else {
                        throw AppError(
                            "the writes of a start returned \(results.count) results for \(due.count) inputs")
                    }
                    for (index, error) in zip(due, results) where error != nil { errors[index] = error }
                    return results.map { $0 == nil }
                }
                return found.indices.map { errors[$0].map(Result.failure) ?? .success(found[$0]) }
            })
        return BatchedSagaStart(saga: self, batch: batch)
    }
}
