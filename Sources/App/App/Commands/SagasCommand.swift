import ApusText
import ArgumentParser
import Foundation

struct SagasCommand<A: App>: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "sagas", abstract: "List, show and retry sagas, whether the application runs or not.",
            subcommands: [List.self, Show.self, Retry.self], defaultSubcommand: List.self)
    }

    struct Scope: ParsableArguments {
        @Option(help: "Only the sagas of this component.") var component: [String] = []

        func withInspectors(_ body: ([(name: String, sagas: SagaInspector)]) async throws -> Void) async throws {
            let names = try A.components(named: component).map { $0.name }
            try await A.layout.withDatabases(AppEnvironment(of: A.name).data) { databases in
                try await body(
                    databases.filter { names.contains($0.name) }.map { ($0.name, SagaInspector(database: $0.database)) }
                )
            }
        }

        func withSaga(_ id: String, _ body: (SagaInspector, SagaStatus) async throws -> Void) async throws {
            try await withInspectors { inspectors in
                var found: [(SagaInspector, SagaStatus)] = []
                for (_, sagas) in inspectors {
                    if let status = try await sagas.status(of: id) { found.append((sagas, status)) }
                }
                guard let (sagas, status) = found.first else {
                    throw AppError(
                        "there is no saga '\(id)'; `sagas list` shows their IDs, which have the form NAME/ID")
                }
                guard found.count == 1 else {
                    throw AppError("several components have a saga '\(id)'; choose one with --component")
                }
                try await body(sagas, status)
            }
        }
    }

    struct List: AsyncParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(commandName: "list", abstract: "List the newest sagas.")
        }

        @OptionGroup var scope: Scope
        @Flag(help: "Only the sagas that have not ended.") var unfinished: Bool = false
        @Option(help: "The maximum number for each component, 1 to 1000.") var limit: Int = 20

        func run() async throws {
            guard (1...1_000).contains(limit) else { throw AppError.invalid("--limit: use 1 to 1000") }
            try await scope.withInspectors { inspectors in
                var rows = [["COMPONENT", "SAGA", "PHASE", "STARTED", "ERROR"]]
                for (name, sagas) in inspectors {
                    rows += try await sagas.list(unfinishedOnly: unfinished, limit: limit).map { saga in
                        let error = saga.error ?? saga.steps.first { $0.phase == .running }?.error
                        return [name, saga.id, saga.phase.rawValue, saga.startedAt.ISO8601Format(), error ?? ""]
                    }
                }
                printTable(rows)
            }
        }
    }

    struct Show: AsyncParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(commandName: "show", abstract: "Show the steps of a saga.")
        }

        @OptionGroup var scope: Scope
        @Argument(help: "The saga, as NAME/ID.") var id: String

        func run() async throws {
            try await scope.withSaga(id) { _, saga in
                printTable([[saga.id, saga.phase.rawValue, saga.error ?? ""]])
                let steps: [[String]] = saga.steps.map {
                    [
                        $0.name, $0.phase.rawValue, "\($0.attempts)", "\($0.compensationAttempts)",
                        $0.retryAt?.ISO8601Format() ?? "", $0.error ?? "",
                    ]
                }
                printTable([["STEP", "PHASE", "ATTEMPTS", "UNDO ATTEMPTS", "NEXT", "ERROR"]] + steps)
                printTable(
                    saga.steps.compactMap { step in
                        step.intervention.map { ["\(step.name) was \($0.kind) by \($0.by): \($0.reason)"] }
                    })
            }
        }
    }

    struct Retry: AsyncParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(commandName: "retry", abstract: "Make the next attempt of a waiting saga due now.")
        }

        @OptionGroup var scope: Scope
        @Argument(help: "The saga, as NAME/ID.") var id: String
        @Option(help: "The reason, which is stored with the step.") var reason: String = "retried from the command line"

        func run() async throws {
            try await scope.withSaga(id) { sagas, _ in
                try await sagas.retry(id, by: ProcessInfo.processInfo.environment["USER"] ?? "operator", reason: reason)
                print("The next attempt is due now.")
            }
        }
    }

    /// Errors can quote users' text, which must not control the terminal.
    private static func printTable(_ rows: [[String]]) {
        let plain = rows.map { $0.map { $0.components(separatedBy: .controlCharacters).joined(separator: " ") } }
        for line in TextTable.lines(plain, textColumns: .max) { print(line) }
    }
}
