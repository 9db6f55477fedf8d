public import ApusPrimitives

/// Values by key, with a `Consistency` for each read and each write.
///
/// Programs call `read`, `write` and `delete`. An engine implements `load` and `store`, which get only valid keys and the levels
/// of its `offer`; they give that level or throw `ConsistencyError`, and never degrade. `ConsistencyConformance` checks an engine.
public protocol ConsistentStore: Sendable {
    var offer: ConsistencyOffer { get }

    /// Reads a key. The response's token may cover a write of the key only if the value is at least as new as that
    /// write. An engine that cannot determine this returns the empty token.
    func load(_ key: String, at consistency: Consistency) async throws -> Answer<Bytes?>

    /// - Parameter value: nil deletes the key.
    func store(_ value: Bytes?, for key: String, at consistency: Consistency) async throws -> Receipt
}

extension ConsistentStore {
    /// Returns the value of a key, or nil if it has none, with a receipt.
    ///
    /// - Throws: `ConsistencyError`; the engine's own error for other failures; `CancellationError`.
    public func read(
        _ key: String, _ consistency: Consistency, otherwise shortfall: Consistency.Shortfall = .fail
    ) async throws -> Answer<Bytes?> {
        try await offer.serve(key, writing: false, consistency, otherwise: shortfall) { try await load(key, at: $0) }
    }

    /// - Throws: as `read`. After `ConsistencyError.mayHaveHappened` or a cancellation, the write may have taken effect.
    @discardableResult
    public func write(
        _ key: String, _ value: Bytes, _ consistency: Consistency, otherwise shortfall: Consistency.Shortfall = .fail
    ) async throws -> Receipt {
        try await change(key, to: value, consistency, shortfall)
    }

    /// - Throws: as `write`.
    @discardableResult
    public func delete(
        _ key: String, _ consistency: Consistency, otherwise shortfall: Consistency.Shortfall = .fail
    ) async throws -> Receipt {
        try await change(key, to: nil, consistency, shortfall)
    }

    private func change(
        _ key: String, to value: Bytes?, _ consistency: Consistency, _ shortfall: Consistency.Shortfall
    ) async throws -> Receipt {
        try await offer.serve(key, writing: true, consistency, otherwise: shortfall) {
            Answer((), try await store(value, for: key, at: $0))
        }.receipt
    }
}
