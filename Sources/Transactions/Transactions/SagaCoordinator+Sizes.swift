import ApusPrimitives

extension SagaCoordinator {
    /// Returns whether a saga with this state waits in the database, because large states have used up their memory.
    package func defers(_ id: String, state: some Encodable) -> Bool {
        guard queue.state.withLock({ $0.scheduler.defersLargeStates && $0.active[id] == nil }) else { return false }
        return StateBudget.isLarge((try? SagaState.encode(state).count) ?? 0)
    }

    /// Returns the error for a state above `Settings.maxStateBytes`, or nil for one that fits.
    func rejection(ofStateBytes bytes: Int) -> SagaError? {
        guard bytes > settings.maxStateBytes else { return nil }
        return SagaError(
            .tooLarge,
            "the state of the saga has \(bytes) bytes, and may have \(settings.maxStateBytes); store a reference to the "
                + "data, or raise maxStateBytes (APUS_MAX_SAGA_STATE_BYTES in an application)")
    }

    /// Counts the state of a new saga until `endStart`. Waiting for room would keep the state in memory too.
    ///
    /// - Throws: `SagaError`: `tooLarge` or `overloaded`.
    func beginStart(ofStateBytes bytes: Int) throws {
        if let rejection = rejection(ofStateBytes: bytes) { throw rejection }
        guard StateBudget.isLarge(bytes) else { return }
        try startingBytes.withLock { total in
            guard total < settings.maxRunningBytes else {
                throw SagaError(
                    .overloaded,
                    "sagas with states of \(total) bytes are being stored; try again, or raise maxRunningBytes "
                        + "(APUS_MAX_RUNNING_BYTES in an application)")
            }
            total += bytes
        }
    }

    func endStart(ofStateBytes bytes: Int) {
        if StateBudget.isLarge(bytes) { startingBytes.withLock { $0 -= bytes } }
    }
}
