import ArgumentParser

/// Finds the OAuth clients of an `App` in the first component that has their table.
struct AppClientSource<A: App>: OAuthClientSource {
    static var programName: String { A.name }
    static var applicationTitle: String { "the application" }
    static var scopeExamples: String { "a scope that the application checks" }
    static var clientExamples: [String] { ["Planner --redirect-uri https://planner.example/callback --scope read"] }

    /// The command `clients`, if the application has the table.
    static var commands: [any ParsableCommand.Type] { component == nil ? [] : [ClientsCommand<Self>.self] }

    private static var component: (any Component.Type)? { A.components.first { $0.hasAuthStore } }

    func withClientDatabase(_ body: (StoredDatabase) async throws -> Void) async throws {
        guard let component = Self.component else { throw AppError("no component has `AuthStore.migrations`") }
        try await body(StoredDatabase(component.schema, of: A.layout, at: AppEnvironment(for: A.self).data.location))
    }
}
