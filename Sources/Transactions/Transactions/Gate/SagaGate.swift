import ApusPrimitives
package import ApusSQL
import Logging

/// Decides which sagas of a database its only coordinator may touch. The rest are copies that a resharding is moving.
package protocol SagaGate: Sendable {
    /// Whether a resharding is in progress, so that the database may contain copies of sagas.
    var isMoving: Bool { get }
    /// Returns the partition key of a saga, which must never change.
    func key(of id: String, state: [UInt8]) -> String?
    /// Pins the sagas of a key to this database. Returns nil if they are elsewhere, or are being handed over.
    func enter(_ key: String?) -> (any SagaPass)?
    /// Notifies the coordinator of the changes of the gate, until the task is cancelled.
    func watch(for coordinator: SagaCoordinator) async
}

/// Pins a saga to its database from before its claim until its execution stops. Deallocating the pass also ends it.
package protocol SagaPass: Sendable {
    func end()
}

extension SagaCoordinator {
    /// Sets the gate. Call it before `run`, and before any saga is started.
    package func use(_ gate: any SagaGate) { store.gating.withLock { $0.gate = gate } }

    /// Releases the claims that moved sagas still have from another database's coordinator, which makes them due.
    package func adoptArrivals() async {
        do {
            let now = clock.now()
            if try await store.releaseAdmitted(where: "run <> \(store.run) AND due_at_ms > \(now)", at: now) > 0 {
                wake()
            }
        } catch {
            guard !Task.isCancelled else { return }
            logger.warning("cannot take over saga claims: they will expire", metadata: ["error": "\(error)"])
        }
    }

    /// Catches up with the clock of a database from which sagas arrive, because their waits are measured by it.
    package func followClock(of connection: any SQLConnection, tables: some Sequence<String>) throws {
        if tables.contains(SagaStore.clockTable) { try clock.synchronize(in: connection, isNeeded: false) }
    }
}
