import ApusChannels
import ApusObservability
import ApusPrimitives
import ApusResilience
import ApusSQL
import Logging

/// The database of a service, which follows its data when `shop move` takes it elsewhere.
final class ServiceDatabase: SQLDatabase {
    /// Shorter than the timeout of a health check, so that a probe that waits behind other writes does not fail it.
    private static let probeTimeout = Duration.seconds(1)
    /// 64 MiB, which take a fraction of a second to check. A larger file is checked while the service runs.
    private static let maxPagesVerifiedAtStart = 16_384

    /// Its name in the record of the installation, on either engine.
    let name: String
    private let health: DatabaseHealth
    /// Nil once it is closed.
    private let site: Locked<DataSite?>
    private let search = Semaphore(permits: 1)
    private let logger: Logger

    init(_ site: DataSite, logger: Logger) {
        (self.site, self.logger) = (Locked(site), logger)
        name = site.fileName
        health = DatabaseHealth(logger: logger)
    }

    var isFile: Bool { site.withLock { $0?.isOnServer == false } }

    func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        try await following { try await $0.read(body) }
    }

    func transaction<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        try await following { try await $0.transaction(body) }
    }

    func query(_ query: SQLQuery) async throws -> [SQLRow] { try await following { try await $0.query(query) } }

    func execute(_ query: SQLQuery) async throws -> Int { try await following { try await $0.execute(query) } }

    func close() { site.withLock { $0.take() }?.close() }

    /// Returns whether it takes writes, after trying one.
    func status() async -> HealthStatus {
        if health.beginProbe() {
            // `following` records what the failure means.
            _ = try? await Deadline.within(Self.probeTimeout) { try await self.transaction(DatabaseMark.advance) }
        }
        return health.status
    }

    func verifyIfSmall() async throws {
        guard isFile, let pages: Int = try await query("PRAGMA page_count").first?.decode(at: 0) else { return }
        if pages <= Self.maxPagesVerifiedAtStart { try await verifyIfNeeded() }
    }

    /// Checks every page of a file, once and again after any sign of damage. PostgreSQL is simply tried again.
    func verifyIfNeeded() async throws {
        guard let used = site.withLock({ $0 }) else { return }
        do {
            // After a move the file may be deleted, and its tables are out of use anyway.
            if used.isUnlinked, try await used.database.read({ try used.tables($0) }).contains("shop_mark") {
                throw SQLError(.corrupt, "the file was removed or replaced while it was in use")
            }
            guard !health.isVerified else { return }
            for row in used.isOnServer ? [] : try await used.database.query("PRAGMA quick_check(1)") {
                let finding: String = try row.decode(at: 0)
                guard finding == "ok" else { throw SQLError(.corrupt, finding) }
            }
            health.recordVerified()
        } catch let error as SQLError {
            health.record(error, at: used)
        }
    }

    private func following<T>(_ call: (any SQLDatabase) async throws -> T) async throws -> T {
        if let damage = health.damage { throw damage }
        var triesLeft = 2
        while let used = site.withLock({ $0 }) {
            do {
                return try await call(used.database)
            } catch let error as SQLError where [.invalidStatement, .closed].contains(error.code) && triesLeft > 0 {
                // The tables are gone, or another call has found that out and closed the site. Nothing was done.
                triesLeft -= 1
                try await search.withPermit { try await leave(used) }
            } catch let error as SQLError {
                // Without a statement, it is about one value that a caller could not decode.
                if error.code != .corrupt || error.sql != nil { health.record(error, at: used) }
                throw error
            }
        }
        throw SQLError(.closed, "the database is closed")
    }

    private func leave(_ used: DataSite) async throws {
        guard site.withLock({ $0 === used }) else { return }
        let found: DataSite
        do {
            found = try await used.current()
        } catch let failure as DataFailure {
            throw SQLError(.cannotOpen, failure.description)
        }
        guard found !== used else { return }
        site.withLock { site in
            guard site != nil else { return found }
            site = found
            return used
        }.close()
        logger.notice("the data has moved", metadata: ["from": "\(used)", "to": "\(found)"])
    }
}
