import ApusCoordination
import ApusEtcd
import ApusPostgres
import ApusPostgresStore
import ApusSQL
import Logging
import ServiceLifecycle

extension GlobalOptions {
    /// Opens the control plane for a server, whose calls are retried during an election or a restart.
    func serverStore(logger: Logger) async throws -> any CoordinationStore & Service {
        do {
            if let store = try await postgresStore(logger: logger) { return store }
            var settings: EtcdClientSettings = try settings()
            (settings.unreachableTimeout, settings.startsAnywhere) = (EtcdClientSettings().unreachableTimeout, true)
            return EtcdStore(try EtcdClient(endpointList, settings: settings, logger: logger), logger: logger)
        } catch let failure as CtlFailure {
            throw CommandError(failure.message, isUsage: postgresURL() == nil)
        }
    }

    /// Opens the store that an application has created in PostgreSQL, or returns nil if the endpoints are those of etcd.
    ///
    /// - Parameter usesDatabaseURL: whether `DATABASE_URL` applies if no endpoint is given.
    /// - Throws: `CtlFailure`, whose message has no password.
    func postgresStore(usesDatabaseURL: Bool = false, logger: Logger) async throws -> PostgresStore? {
        guard var url = postgresURL(usesDatabaseURL: usesDatabaseURL) else { return nil }
        var wanted: Substring?
        // Providers add `schema=public` for other drivers.
        if let match = url.firstMatch(of: /([?&])schema=(\w+)(?:&|$)/), match.2 != "public" {
            wanted = match.2
            url.replaceSubrange(match.range, with: match.1)
        }
        let reason: String
        do {
            let address = try PostgresAddress(url)
            let server = try await PostgresDatabase(address)
            defer { server.close() }
            let schemas: [String] = try await PostgresStore.schemas(in: server)
            let chosen: [String] = schemas.filter { wanted == nil || $0[...] == wanted }
            if chosen.count == 1 {
                // A store that no application has created lacks this table.
                let marks: [SQLRow]? = try? await server.query(
                    "SELECT 1 FROM \(raw: chosen[0]).apus_transfers WHERE name IN ('store', 'moved')")
                guard marks?.isEmpty != false else {
                    throw SQLError(
                        .misuse, "the settings are no longer in \(address); name their place with --endpoints")
                }
                var settings = PostgresDatabase.Settings()
                (settings.schema, settings.maxConnections) = (chosen[0], 2)
                return try await PostgresStore(PostgresDatabase(address, settings: settings), logger: logger)
            }
            reason =
                schemas.isEmpty
                ? "\(address) has no coordination store; an application creates one when it first starts with this database"
                : "choose a store of \(address) with ?schema=NAME in --endpoints: \(schemas.joined(separator: ", "))"
        } catch {
            reason = (error as? SQLError)?.message ?? "\(error)"
        }
        let source: String = postgresURL() == nil ? " (DATABASE_URL was used, because no endpoint is given)" : ""
        throw CtlFailure(.error, reason + source)
    }
}
