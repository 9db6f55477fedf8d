import ApusChannels
import ApusPrimitives
import ApusSQL
import Logging

/// The database of a service, which follows its data when `shop move` takes it elsewhere.
final class ServiceDatabase: SQLDatabase {
    /// Nil once it is closed.
    private let site: Locked<DataSite?>
    private let search = Semaphore(permits: 1)
    private let logger: Logger

    init(_ site: DataSite, logger: Logger) {
        (self.site, self.logger) = (Locked(site), logger)
    }

    func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        try await following { try await $0.read(body) }
    }

    func transaction<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        try await following { try await $0.transaction(body) }
    }

    func query(_ query: SQLQuery) async throws -> [SQLRow] { try await following { try await $0.query(query) } }

    func execute(_ query: SQLQuery) async throws -> Int { try await following { try await $0.execute(query) } }

    func close() { site.withLock { $0.take() }?.close() }

    private func following<T>(_ call: (any SQLDatabase) async throws -> T) async throws -> T {
        var triesLeft = 2
        while let used = site.withLock({ $0 }) {
            do {
                return try await call(used.database)
            } catch let error as SQLError where [.invalidStatement, .closed].contains(error.code) && triesLeft > 0 {
                // The tables are gone, or another call has found that out and closed the site. Nothing was done.
                triesLeft -= 1
                try await search.withPermit { try await leave(used) }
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
