import ArgumentParser
import TestSupport
import Testing

@testable import ApusApp

/// The commands that build the components of an application whose dependency rejects the placeholder of its secret.
struct ParsedSecretTests {
    struct Office: App {
        static let components: [any Component.Type] = [Mailer.self]
    }

    struct Mailer: Component {
        struct InvalidURL: Error {}

        static let url = Secret("OFFICE_SMTP")
        static let secrets = [url]
        static let server = Dependency<String>("server") { app in
            let text: String = try app.secret(url).reveal()
            guard text.hasPrefix("smtp://") else { throw InvalidURL() }
            return text
        }

        static func build(_ app: ComponentContext) throws {
            _ = try app.dependency(server)
            _ = app.saga("send", of: Int.self, steps: [SagaStep("send") { _, _ in }])
        }
    }

    private typealias Runs = SagasCommand<Office>

    private func run(_ root: (some ParsableCommand).Type, _ arguments: [String], _ variables: [String: String])
        async throws
    {
        try await AppVariables(variables).apply {
            guard var command = try root.parseAsRoot(arguments) as? any AsyncParsableCommand else {
                throw AppError("\(arguments) is not asynchronous")
            }
            try await command.run()
        }
    }

    @Test func `runs are operated with the secret, and retried without it too`() async throws {
        let directory = try TemporaryDirectory()
        let bare: [String: String] = ["APUS_DATA": directory.file("data")]
        let variables: [String: String] = bare.merging(["OFFICE_SMTP": "smtp://mail.example"]) { $1 }
        let settings = try AppEnvironment(of: Office.name, variables).runtime(for: ["mailer"])
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        let app = try await AppAssembly(Office.self, running: Office.components, settings: settings, logger: logger)
        await app.runtime.close()

        try await run(Runs.self, ["retry", "--all"], variables)
        try await run(Runs.self, ["cancel", "--all"], variables)
        try await run(Runs.self, ["retry", "--all"], bare)
        withExtendedLifetime(directory) {}
    }

    @Test(arguments: ["describe", "openapi", "contract"])
    func `a description uses the secret, and names it if it is missing`(name: String) async throws {
        let directory = try TemporaryDirectory()
        let arguments: [String] = name == "contract" ? [name, directory.file("contract.json")] : [name]
        try await run(RootCommand<Office>.self, arguments, ["OFFICE_SMTP": "smtp://mail.example"])
        await expectAppError("set OFFICE_SMTP") { try await run(RootCommand<Office>.self, arguments, [:]) }
        withExtendedLifetime(directory) {}
    }
}
