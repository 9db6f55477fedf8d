import ApusObservability
import ApusResilience
import Logging
import ServiceLifecycle

/// Keeps the health and the recorded generations of a process's databases up to date.
struct DataMaintenance: Sendable {
    /// After a crash, a copy of a file that is younger than this may pass for the file itself.
    private static let interval = Duration.seconds(5)

    let installation: ShopInstallation
    let databases: [ServiceDatabase]
    let logger: Logger

    var service: any Service {
        PeriodicWork(name: "checking the databases", pause: { Self.interval }, time: .continuous, logger: logger) {
            for database in databases { try await database.verifyIfNeeded() }
            // On PostgreSQL, a failover to a standby that lags a moment must not keep the shop from starting.
            try await installation.advance(databases.filter(\.isFile))
        }
    }

    /// Makes copies from the time of the run older than the data. Called after the services have stopped.
    func finish() async {
        do {
            try await Deadline.within(Self.interval) { try await installation.advance(databases) }
        } catch {
            logger.warning("cannot record the state of the databases", metadata: ["error": "\(error)"])
        }
    }
}

extension HealthRegistry {
    /// Returns a registry that is ready only while all of `databases` take writes.
    static func checking(_ databases: [ServiceDatabase]) -> HealthRegistry {
        let registry = HealthRegistry()
        for database in databases { registry.register(database.name) { await database.status() } }
        return registry
    }
}
