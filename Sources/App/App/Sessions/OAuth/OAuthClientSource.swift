public import ArgumentParser

/// The flags with which `ClientsCommand` finds its database, and the program's part of the help text.
public protocol OAuthClientSource: ParsableArguments {
    /// The name of the executable.
    static var programName: String { get }
    /// The name of the application within a sentence.
    static var applicationTitle: String { get }
    /// The phrase that describes the scopes in the help of `--scope`.
    static var scopeExamples: String { get }
    /// The arguments of each example of `clients add`.
    static var clientExamples: [String] { get }

    /// Opens the database of the `AuthStore`, and passes it to `body`, which closes it.
    func withClientDatabase(_ body: (StoredDatabase) async throws -> Void) async throws
}

extension OAuthClientSource {
    func withStore(_ body: (AuthStore) async throws -> Void) async throws {
        try await withClientDatabase { opened in
            let stored: StoredDatabase = try await opened.followingMoves()
            defer { stored.close() }
            // Migrating here would keep an older version from starting again.
            guard try await stored.database.read({ try stored.tables($0).contains("oauth_clients") }) else {
                throw AppError(
                    "\(stored) has no table of clients; start this version of \(Self.applicationTitle) on it first")
            }
            try await body(AuthStore(database: stored.database))
        }
    }
}
