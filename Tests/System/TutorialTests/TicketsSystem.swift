import ApusApp
import Foundation
import TestSupport
import Testing

/// The built `tickets` example, with a data directory and the variables that its processes share.
final class TicketsSystem {
    let directory: TemporaryDirectory
    var variables: [String: String]
    /// The public port of each process.
    let ports: [Int]
    /// The text by which a process says that it is ready.
    var readyText = "is ready at"
    private let program: String
    private let groups: [[String]]
    private var processes: [Int: BackgroundProgram] = [:]

    init(program: String = "tickets", separately: Bool = false) async throws {
        self.program = program
        let components = ["seats", "bookings", "mailer"]
        groups = separately ? components.map { [$0] } : [components]
        directory = try TemporaryDirectory()
        ports = try await freePorts(groups.count)
        variables = ["APUS_DATA": directory.file("data"), "PORT": "\(ports[0])"]
    }

    /// Starts the processes that are not running, and waits until all are ready.
    func start() async throws {
        for (index, components) in groups.enumerated() where processes[index] == nil {
            let chosen = groups.count == 1 ? [] : components
            processes[index] = try BackgroundProgram(words(["run"] + chosen, ["PORT=\(ports[index])"]))
        }
        for process in processes.values { try await process.wait(for: readyText) }
    }

    /// Runs the processes for the duration of `body`, and expects a clean shutdown. An error includes their logs.
    func running(_ body: () async throws -> Void) async throws {
        do {
            try await start()
            try await body()
        } catch {
            throw ForeignProgram.Failed(description: "\(error)\n" + processes.values.map(\.output).joined())
        }
        for process in processes.values { #expect(try await process.end() == 0, "\(process.output)") }
        processes = [:]
    }

    func kill(_ component: String) async throws {
        try await processes.removeValue(forKey: index(of: component))?.end(SIGKILL)
    }

    /// Suspends the process of a component for the duration of `body`.
    func pausing(_ component: String, _ body: () async throws -> Void) async throws {
        let index: Int = try self.index(of: component)
        let process: BackgroundProgram = try #require(processes[index])
        Foundation.kill(process.id, SIGSTOP)
        defer { Foundation.kill(process.id, SIGCONT) }
        try await body()
    }

    /// Returns a command of the program. It has a time limit, in case a start that should fail succeeds.
    func command(_ arguments: String..., with overrides: [String] = []) throws -> ForeignProgram {
        ForeignProgram(try ["timeout", "60", "env"] + words(arguments, overrides))
    }

    func client(_ user: String) async throws -> TicketsClient {
        let token = try await command("token", user).run().trimmingCharacters(in: .newlines)
        return try TicketsClient(
            bookingsPort: ports[index(of: "bookings")], mailerPort: ports[index(of: "mailer")], token: token)
    }

    func unfinishedSagas() async throws -> [String] {
        try await command("runs", "list", "--unfinished").run().matches(of: /book\/\w+/).map { String($0.output) }
    }

    /// Opens the database of a component, on either engine. The caller closes it.
    func database(of component: String) async throws -> StoredDatabase {
        let schema = DatabaseSchema(component, migrations: [])
        let location = try DataLocation(variables["DATABASE_URL"] ?? directory.file("data"), from: "the test")
        return try await StoredDatabase(schema, of: DataLayout(application: "tickets", schemas: [schema]), at: location)
    }

    private func index(of component: String) throws -> Int {
        try #require(groups.firstIndex { $0.contains(component) })
    }

    func words(_ arguments: [String], _ overrides: [String]) throws -> [String] {
        let environment: [String] = ["-i"] + variables.map { "\($0)=\($1)" } + overrides
        return environment + [try BuiltProgram.url(program).path] + arguments
    }
}
