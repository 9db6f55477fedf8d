import ApusPrimitives
package import ApusSQL
import Logging

/// Decides which sagas a partition's coordinator may run or change. During a resharding, the partition's database also
/// holds copies of sagas that belong to another partition, and the coordinator must not touch those.
package protocol SagaGate: Sendable {
    /// Whether a resharding is in progress, so that the database may contain copies of sagas.
    var isMoving: Bool { get }
    /// Returns the partition key of a saga, or nil if the saga is not partitioned. The key must stay the same when the
    /// saga's state changes.
    func key(of id: String, state: [UInt8]) -> String?
    /// Prevents a resharding from moving the sagas with the partition key `key` until the returned `SagaPass` ends.
    /// Returns nil if those sagas belong to another partition, or are being moved to one.
    func enter(_ key: String?) -> (any SagaPass)?
    /// Notifies `coordinator` whenever the set of sagas that it may run changes, until the task is cancelled.
    func watch(for coordinator: SagaCoordinator) async
}

/// A permit to execute a saga. The saga is not moved to another database until the permit is ended or deallocated.
package protocol SagaPass: Sendable {
    func end()
}

extension SagaCoordinator {
    /// Restricts this coordinator to the sagas that `gate` admits. Call it before `run` and before starting a saga.
    package func use(_ gate: any SagaGate) { store.gating.withLock { $0.gate = gate } }

    /// Takes over the sagas that resharding has moved here. Releases the old coordinator's claims on them, so that they
    /// can run immediately.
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

    /// Prepares for a resharding that moves sagas here from the database of `connection`.
    ///
    /// The moved sagas were scheduled by the clock of that database. So that they do not run late, this coordinator's
    /// `clock` is advanced to at least the same time.
    package func followClock(of connection: any SQLConnection, tables: some Sequence<String>) throws {
        if tables.contains(SagaStore.clockTable) { try clock.synchronize(in: connection, isNeeded: false) }
    }
}
