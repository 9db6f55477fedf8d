import ApusText
import ArgumentParser
import Foundation

struct SagasCommand<A: App>: AsyncParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "sagas", abstract: "List, show and retry sagas, whether the application runs or not.",
            subcommands: [List.self, Show.self, Retry.self], defaultSubcommand: List.self)
    }

    /// The sagas of one component in one partition.
    struct Source {
        let schema: DatabaseSchema
        let sagas: SagaInspector
        let map: PartitionMap

        /// Returns false if this database can only have a copy of the saga.
        func owns(_ id: String) -> Bool { schema.partition == KeyedSagaID.key(of: id).flatMap(map.partition) ?? 1 }
    }

    struct Scope: ParsableArguments {
        @Option(help: "Only the sagas of this component.") var component: [String] = []

        func withSources(_ body: ([Source]) async throws -> Void) async throws {
            let names = try A.components(named: component).map { $0.name }
            try await A.layout.withStoredDatabases(AppEnvironment(of: A.name).data) { databases, map in
                try await body(
                    databases.filter { names.contains($0.schema.name) }.map {
                        Source(schema: $0.schema, sagas: SagaInspector(database: $0.database), map: map)
                    })
            }
        }

        func withSaga(_ id: String, _ body: (Source, SagaStatus) async throws -> Void) async throws {
            try await withSources { sources in
                var found: [(Source, SagaStatus)] = []
                for source in sources where source.owns(id) {
                    if let status = try await source.sagas.status(of: id) { found.append((source, status)) }
                }
                guard let (source, status) = found.first else {
                    throw AppError(
                        "there is no saga '\(id)'; `sagas list` shows their IDs, which have the form [/KEY/]NAME/ID")
                }
                guard found.count == 1 else {
                    throw AppError("several components have a saga '\(id)'; choose one with --component")
                }
                try await body(source, status)
            }
        }
    }

    struct List: AsyncParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(commandName: "list", abstract: "List the newest sagas.")
        }

        @OptionGroup var scope: Scope
        @Flag(help: "Only the sagas that have not ended.") var unfinished: Bool = false
        @Option(help: "The maximum number for each component and partition, 1 to 1000.") var limit: Int = 20

        func run() async throws {
            guard (1...1_000).contains(limit) else { throw AppError.invalid("--limit: use 1 to 1000") }
            try await scope.withSources { sources in
                var rows = [["COMPONENT", "SAGA", "PHASE", "STARTED", "ERROR"]]
                for source in sources {
                    let name = source.schema.name
                    let sagas = try await source.sagas.list(unfinishedOnly: unfinished, limit: limit)
                    rows += sagas.filter { source.owns($0.id) }.map { saga in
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
        @Argument(help: "The saga, as `sagas list` shows it.") var id: String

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
        @Argument(help: "The saga, as `sagas list` shows it.") var id: String
        @Option(help: "The reason, which is stored with the step.") var reason: String = "retried from the command line"

        func run() async throws {
            try await scope.withSaga(id) { source, _ in
                guard KeyedSagaID.key(of: id) == nil || !source.map.isMoving(source.schema.partition) else {
                    throw AppError("the partition of this saga is being resharded; retry it afterwards")
                }
                try await source.sagas.retry(
                    id, by: ProcessInfo.processInfo.environment["USER"] ?? "operator", reason: reason)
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
