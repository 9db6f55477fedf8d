/// Stands in for the database of a stateless component, so that `build` can end and the start can name the mistake.
struct MissingDatabase: SQLDatabase {
    private let error: SQLError

    init(of component: String) { error = SQLError(.misuse, "\(component) has no database") }

    func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        throw error
    }

    func transaction<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
        throw error
    }
}
