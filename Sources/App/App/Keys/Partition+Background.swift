import ApusChannels
import ApusPrimitives

extension Partition {
    /// Returns a pass for work that continues earlier work, or nil if the slot is frozen or elsewhere.
    ///
    /// A draining slot does not hold such work back, since that would only keep it busy for longer.
    func enterImmediately(slot: Int) -> PartitionPass? {
        let decision = state.withLock { $0.gate.enter(slot, isForwarded: false, waited: SlotGate.maxWait) }
        return decision == .admit ? PartitionPass(of: self, slot: slot) : nil
    }

    /// Is like `enter`, but waits only for a frozen slot.
    func reenter(_ key: String) async throws -> PartitionPass {
        if let pass = enterImmediately(slot: PartitionRoute.slot(of: key)) { return pass }
        return try await enter(key)
    }

    /// Waits until no slot moves, and runs work on all keys. A move cancels it, and switches no slot until it has returned.
    func betweenMoves(_ work: @escaping @Sendable () async throws -> Void) async throws {
        try await waitUntil(isMoving: false)
        let passes = slots.keys.compactMap { enterImmediately(slot: $0) }
        defer { for pass in passes { pass.end() } }
        guard !isMoving else { return }
        try await withThrowingTaskGroup(of: Void.self) { tasks in
            defer { tasks.cancelAll() }
            tasks.addTask { try await work() }
            tasks.addTask { try await self.waitUntil(isMoving: true) }
            try await tasks.next()
        }
    }

    private func waitUntil(isMoving expected: Bool) async throws {
        while true {
            let change = state.withLock { $0.change }
            if isMoving == expected { return }
            try await change.value
        }
    }
}
