import ApusApp

/// A snapshot of one database, which may lack the tables of the latest migrations.
struct AuditDatabase: Sendable {
    let stored: StoredDatabase
    private(set) var tables: Set<String> = []
    private let snapshot: any SQLDatabase

    init(_ stored: StoredDatabase, snapshot: any SQLDatabase) async throws {
        self.stored = stored
        self.snapshot = snapshot
        tables = Set(try await read { try stored.tables($0) })
    }

    var part: ShopPart? { ShopPart(rawValue: stored.schema.name) }

    func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        do {
            return try await snapshot.read(body)
        } catch {
            throw stored.isOnServer ? error : AppError("cannot read \(stored.fileName): \(error)")
        }
    }
}
