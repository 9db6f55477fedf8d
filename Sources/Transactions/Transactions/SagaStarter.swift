public import ApusSQL

extension SagaCoordinator {
    /// Returns a batched form of `start(_:id:state:unless:)`. Concurrent starts share one call of `body`.
    ///
    ///     let accept = coordinator.batchedStart(saga, key: \Order.userID) { orders, connection in … }
    ///     let rejection = try await accept(id: order.id, state: state, order)
    ///
    /// Create the `SagaStarter` once and reuse it, because only calls of the same instance are batched together.
    ///
    /// - Parameters:
    ///   - key: two inputs with the same key are never passed to one call of `body`.
    ///   - body: makes the application's writes for a batch of inputs. It returns one element per input: nil to create
    ///     that saga, or a reason not to create it. The writes are committed in both cases. It may run more than once;
    ///     see `SQLDatabase.batched(key:_:)`.
    public func batchedStart<State, Input: Sendable, Key: Hashable & Sendable, Reason: Sendable>(
        _ saga: Saga<State>, key: @escaping @Sendable (Input) -> Key,
        _ body: @escaping @Sendable ([Input], any SQLConnection) throws -> [Reason?]
    ) -> SagaStarter<State, Input, Reason> {
        typealias Call = SagaStarter<State, Input, Reason>.Call
        let batch: SQLBatch<Call, Reason?> = store.database.batched(key: { (call: Call) in key(call.input) }) {
            calls, connection in
            let reasons = try body(calls.map { $0.input }, connection)
            var rows: [SagaStore.NewRow] = []
            rows.reserveCapacity(calls.count)
            for index in 0..<min(calls.count, reasons.count) where reasons[index] == nil {
                rows.append(calls[index].row)
            }
            try self.store.insert(rows, in: connection)
            return reasons
        }
        return SagaStarter(coordinator: self, saga: saga, batch: batch)
    }
}

/// Creates sagas in batches. Each saga is stored in the same transaction as the application's related writes. See
/// `SagaCoordinator.batchedStart(_:key:_:)`.
public struct SagaStarter<State: Codable & Sendable, Input: Sendable, Reason: Sendable>: Sendable {
    final class Call: Sendable {
        let input: Input
        let row: SagaStore.NewRow

        init(input: Input, row: SagaStore.NewRow) {
            self.input = input
            self.row = row
        }
    }

    let coordinator: SagaCoordinator
    let saga: Saga<State>
    let batch: SQLBatch<Call, Reason?>

    /// Passes `input` to the closure that was given to `batchedStart`. If the closure accepts the input, creates the
    /// saga. The saga and the closure's database writes are committed in one transaction.
    ///
    /// - Returns: nil if the saga was created, or the closure's `Reason` for rejecting the input.
    /// - Throws: the errors of `SagaCoordinator.start(_:id:state:)`, or the error that the closure throws for this input.
    public func callAsFunction(id: String, state: State, _ input: Input) async throws -> Reason? {
        try await coordinator.create(saga, id: id, state: state) { try await batch(Call(input: input, row: $0)) }
    }
}
