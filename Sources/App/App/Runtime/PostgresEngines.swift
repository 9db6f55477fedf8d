package import ApusPostgres
package import ApusPostgresBroker
package import ApusPostgresStore

/// The store and the broker of an application on PostgreSQL, which share one schema beside those of the components.
package struct PostgresEngines: Sendable {
    package let store: PostgresStore
    package let broker: PostgresBroker
    /// The schema of both, on the ordinary connections of the budget.
    package let database: PostgresDatabase
    /// The same schema on the reserved connection, which the store and the broker's consumers use.
    private let reserved: PostgresDatabase

    /// Opens the engines in `settings.database`, and creates their tables if they are missing.
    ///
    /// - Throws: `AppError` without a database; `SQLError`.
    package static func open(_ layout: DataLayout, settings: DataSettings, logger: Logger) async throws
        -> PostgresEngines
    {
        let database: PostgresDatabase = try await connect(layout, settings)
        var reserved: PostgresDatabase?
        do {
            let own: PostgresDatabase = try await connect(layout, settings, isReserved: true)
            reserved = own
            try await database.migrate([transferMigration])
            return try await PostgresEngines(
                store: PostgresStore(own, logger: logger),
                broker: PostgresBroker(database, consumingOn: own, logger: logger),
                database: database, reserved: own)
        } catch {
            reserved?.close()
            database.close()
            throw error
        }
    }

    /// Opens the engines if the application has used them in `settings.database`, and otherwise creates nothing.
    ///
    /// - Throws: `SQLError`.
    package static func existing(_ layout: DataLayout, settings: DataSettings, logger: Logger) async throws
        -> PostgresEngines?
    {
        guard settings.database != nil else { return nil }
        let database: PostgresDatabase = try await connect(layout, settings)
        defer { database.close() }
        let tables: [SQLRow] = try await database.query(
            "SELECT 1 FROM pg_tables WHERE schemaname = \(layout.enginesSchema) AND tablename LIKE 'apus_store%'")
        return tables.isEmpty ? nil : try await open(layout, settings: settings, logger: logger)
    }

    /// Closes the connections. Call it after the store and the broker have stopped.
    package func close() {
        reserved.close()
        database.close()
    }

    static func connect(_ layout: DataLayout, _ data: DataSettings, isReserved: Bool = false) async throws
        -> PostgresDatabase
    {
        guard let address = data.database else { throw AppError.invalid("\(layout.terms.databaseSetting) is not set") }
        var settings = PostgresDatabase.Settings()
        settings.schema = layout.enginesSchema
        settings.parameters["application_name"] = layout.enginesSchema
        settings.connections = data.connections
        settings.maxResultBytes = layout.postgres.maxResultBytes
        settings.usesReservedConnection = isReserved
        return try await PostgresDatabase(address, settings: settings)
    }
}

extension DataLayout {
    /// The PostgreSQL schema of the store, the broker and the record of the components' data.
    var enginesSchema: String { identifier("_apus") }
}
