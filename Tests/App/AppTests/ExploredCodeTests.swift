import ApusTesting
import Foundation
import TestSupport
import Testing

/// The ordinary Swift that users put into an explored application, and around `explore`.
@Suite(.serialized) struct ExploredCodeTests {
    actor Provider {
        static let shared: Provider = Provider()
        private(set) var charges: Int = 0

        func charge() { charges += 1 }
    }

    struct Workshop: App {
        static let components: [any Component.Type] = [Craft.self]
    }

    struct Craft: Component {
        static let migrations = [SQLMigration("1", statements: ["CREATE TABLE numbers (number BIGINT PRIMARY KEY)"])]
        static let perform = RPCMethod<String, NoContent>("Craft.Perform", .idempotent)

        static func build(_ app: ComponentContext) {
            app.expose(perform, to: .anyone) { name in
                switch name {
                case "charge": await Provider.shared.charge()
                default: break
                }
                return NoContent()
            }
        }
    }

    @discardableResult
    private func explore(
        _ name: String, faults: [Fault] = [], check: @escaping @Sendable (ExploredApp) async throws -> Void = { _ in }
    ) async throws -> ExplorationReport {
        var options = ExplorationOptions(combinations: 0)
        (options.faults, options.workers) = (faults, 1)
        return try await Workshop.explore(options, { try await $0.call(Craft.perform, name) }, check: check)
    }

    private func failure(of body: () async throws -> ExplorationReport) async throws -> ExplorationFailure {
        try await #require(throws: ExplorationFailure.self) { try await body() }
    }

    @Test func `every run begins with untouched static variables`() async throws {
        let failure = try await failure {
            try await explore("charge", faults: [.lostResponse]) { _ in
                #expect(await Provider.shared.charges == 1)
            }
        }
        #expect(failure.faults == ["the client calls Craft.Perform: the response is lost"], "\(failure)")
    }
}
