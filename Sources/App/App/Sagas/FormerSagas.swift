import ApusPrimitives

/// Finds the sagas from before the component existed, which are stored under the client's ID without a name.
///
/// None is added later, so a look-up needs no transaction with the start that depends on it.
struct FormerSagas: Sendable {
    /// The relation between a start and the former saga with its ID.
    enum Match: Equatable {
        /// There is no such saga, or it belongs to another kind of request.
        case unrelated
        case repetition
        /// The component does not say which of its sagas replaces the one with this name.
        case unknown(name: String)
    }

    private let database: any SQLDatabase
    private let coordinator: SagaCoordinator
    private let adopted: [String]
    private let replaced: [String: String]
    /// Nil before the first look-up. Most components have no former sagas, and their starts must not pay for a query.
    private let mayExist: Locked<Bool?>

    init(on coordinator: SagaCoordinator, of app: ComponentContext) {
        database = app.database
        self.coordinator = coordinator
        adopted = app.component?.adoptedSagas ?? []
        replaced = app.component?.replacedSagas ?? [:]
        mayExist = Locked(adopted.isEmpty && replaced.isEmpty ? nil : true)
    }

    var isKnownEmpty: Bool { mayExist.withLock { $0 == false } }

    /// - Parameter storedID: the ID that a handle gives the saga. If that exists, it takes precedence.
    func match(_ id: String, storedID: String, name: String) async throws -> Match {
        guard try await exist() else { return .unrelated }
        return try await match(database.query(Self.lookUp(id, storedID: storedID)), name: name)
    }

    /// Is like `match(_:storedID:name:)`, in a transaction.
    func match(_ id: String, storedID: String, name: String, in sql: any SQLConnection) throws -> Match {
        isKnownEmpty ? .unrelated : try match(sql.query(Self.lookUp(id, storedID: storedID)), name: name)
    }

    private static func lookUp(_ id: String, storedID: String) -> SQLQuery {
        """
        SELECT name FROM apus_sagas
        WHERE id = \(id) AND NOT EXISTS (SELECT 1 FROM apus_saga_ids WHERE id = \(id) OR id = \(storedID))
        """
    }

    private func match(_ rows: [SQLRow], name: String) throws -> Match {
        guard let former = try rows.first?.decode(at: 0, as: String.self) else { return .unrelated }
        if former == name { return .repetition }
        if let successor = replaced[former] { return successor == name ? .repetition : .unrelated }
        // A saga that is declared and not merely adopted continues under its own name.
        let continues: Bool = !adopted.contains(former) && coordinator.outlines.contains { $0.name == former }
        return continues ? .unrelated : .unknown(name: former)
    }

    /// Returns a reason to keep all keys in their partition while it has a former saga, which has no key and cannot follow one.
    static func obstacleToMove(_ connection: any SQLConnection) throws -> String? {
        let ids: [String] = try connection.strings(
            """
            SELECT id FROM apus_sagas
            WHERE created_at_ms < (SELECT MIN(applied_at_ms) FROM apus_migrations WHERE "group" = 'apus.app')
                AND NOT EXISTS (SELECT 1 FROM apus_saga_ids WHERE apus_saga_ids.id = apus_sagas.id)
            ORDER BY created_at_ms LIMIT 1
            """)
        return ids.first.map {
            "the saga '\($0)' is from before the component, so a repeated request would start it again in another "
                + "partition; wait until such sagas are purged, seven days after their end, or delete them"
        }
    }

    /// Former sagas are older than all that a handle has started, so the oldest saga shows whether one is left.
    private func exist() async throws -> Bool {
        if let known = mayExist.withLock({ $0 }) { return known }
        let rows: [SQLRow] = try await database.query(
            """
            SELECT 1 FROM (SELECT id FROM apus_sagas ORDER BY created_at_ms LIMIT 1) AS oldest
            WHERE NOT EXISTS (SELECT 1 FROM apus_saga_ids WHERE apus_saga_ids.id = oldest.id)
            """)
        mayExist.withLock { $0 = !rows.isEmpty }
        return !rows.isEmpty
    }
}
