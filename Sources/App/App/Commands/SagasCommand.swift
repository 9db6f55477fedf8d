public import ArgumentParser
import Foundation

/// The command `sagas`, which lists, retries and cancels sagas and workflows. Every `App` has it.
public struct SagasCommand<Source: SagaDatabaseSource>: ParsableCommand {
    /// The name, the help text and the subcommands, of which `list` is the default.
    public static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "sagas", abstract: "List, show, retry and cancel sagas, whether the application runs or not.",
            subcommands: [List.self, Show.self, Retry.self, Cancel.self], defaultSubcommand: List.self)
    }

    /// Creates the command for the argument parser.
    public init() {}

    struct List: AsyncParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(commandName: "list", abstract: "List the newest sagas and workflow runs.")
        }

        @OptionGroup var source: Source
        @Flag(help: "Only those that have not ended.") var unfinished: Bool = false
        @Option(help: "The maximum number for each component and partition, 1 to 1000.") var limit: Int = 20

        func run() async throws {
            guard (1...1_000).contains(limit) else { throw AppError.invalid("--limit: use 1 to 1000") }
            try await source.withSagaDatabases { databases in
                var rows = [["COMPONENT", "SAGA", "PHASE", "STARTED", "ERROR"]]
                for database in databases {
                    let name = database.stored.schema.name
                    for saga in try await database.inspector.list(unfinishedOnly: unfinished, limit: limit)
                    where try await database.owns(RunReference(kind: .saga, id: saga.id)) {
                        let error = saga.error ?? saga.steps.first { $0.phase == .running }?.error
                        rows.append([name, saga.id, saga.phase.rawValue, saga.startedAt.ISO8601Format(), error ?? ""])
                    }
                    var query = RunQuery(limit: limit)
                    query.isUnfinishedOnly = unfinished
                    for run in try await database.worker()?.runs(matching: query).runs ?? [] {
                        let start = Date(timeIntervalSince1970: Double(run.startedAt) / 1_000)
                        rows.append([
                            name, run.reference.id, run.status.rawValue, start.ISO8601Format(), run.error ?? "",
                        ])
                    }
                }
                printTable(rows)
            }
        }
    }

    struct Show: AsyncParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(commandName: "show", abstract: "Show the steps of a saga or a workflow run.")
        }

        @OptionGroup var source: Source
        @Argument(help: "The saga or run, as `sagas list` shows it.") var id: String

        func run() async throws {
            try await source.withSagaDatabases { databases in
                let run: StoredRun = try await StoredRun.find(id, in: databases)
                guard let detail = try await run.engine.run(withID: id) else { return }
                if run.reference.kind == .saga, let saga = try await run.database.inspector.status(of: id) {
                    printTable([[saga.id, saga.phase.rawValue, saga.error ?? ""]])
                    let steps: [[String]] = saga.steps.map {
                        [
                            $0.name, $0.phase.rawValue, "\($0.attempts)", "\($0.compensationAttempts)",
                            $0.retryAt?.ISO8601Format() ?? "", $0.error ?? "",
                        ]
                    }
                    printTable([["STEP", "PHASE", "ATTEMPTS", "UNDO ATTEMPTS", "NEXT", "ERROR"]] + steps)
                } else {
                    printTable([[id, detail.summary.status.rawValue, detail.summary.error ?? ""]])
                    let steps: [[String]] = detail.steps.map {
                        [$0.name, $0.status.rawValue, "\($0.attempts)", $0.error ?? ""]
                    }
                    printTable([["STEP", "PHASE", "ATTEMPTS", "ERROR"]] + steps)
                }
                printTable(
                    detail.interventions.map {
                        ["\($0.action.step ?? id) was \($0.action.kind.pastTense) by \($0.by): \($0.reason)"]
                    })
            }
        }
    }

    struct Retry: AsyncParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                commandName: "retry", abstract: "Resume a stuck or parked saga, or make its next attempt due now.")
        }

        @OptionGroup var source: Source
        @OptionGroup var selection: RunSelection

        func run() async throws { try await source.withSagaDatabases { try await selection.perform(.retry, in: $0) } }
    }

    struct Cancel: AsyncParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                commandName: "cancel", abstract: "Stop a saga and compensate its steps, or end a workflow run.")
        }

        @OptionGroup var source: Source
        @OptionGroup var selection: RunSelection

        func run() async throws { try await source.withSagaDatabases { try await selection.perform(.cancel, in: $0) } }
    }
}

/// The runs to which `sagas retry` or `sagas cancel` applies.
struct RunSelection: ParsableArguments {
    @Argument(help: "The saga or workflow run, as `sagas list` shows it.") var id: String?
    @Flag(help: "All that are stuck or parked.") var all: Bool = false
    @Option(help: "The reason, which is stored with the saga.") var reason: String?

    func validate() throws {
        guard all == (id == nil) else { throw ValidationError("Give either an ID or --all.") }
    }

    /// With `--all`, a run that rejects the action does not keep it from the others.
    func perform(_ action: RunAction.Kind, in databases: [SagaDatabase]) async throws {
        if let id {
            try await perform(action, on: StoredRun.find(id, in: databases))
            return print(action == .retry ? "The next attempt is due now." : "It is cancelled.")
        }
        let runs: [StoredRun] = try await StoredRun.stuck(in: databases)
        var rejected: Int = 0
        for run in runs {
            var outcome: String = action.pastTense
            do {
                try await perform(action, on: run)
            } catch let error where error is SagaError || error is AppError {
                rejected += 1
                outcome = "\(error)"
            }
            printTable([[run.database.stored.schema.name, run.reference.id, outcome]])
        }
        guard rejected == 0 else { throw AppError("\(rejected) of \(runs.count) could not be \(action.pastTense)") }
        if runs.isEmpty { print("Nothing is stuck.") }
    }

    private func perform(_ action: RunAction.Kind, on run: StoredRun) async throws {
        var request = RunRequest(
            requestID: UUID().uuidString, run: run.reference, action: RunAction(action), payload: "",
            by: ProcessInfo.processInfo.environment["USER"] ?? "operator",
            reason: reason ?? "\(action.pastTense) from the command line")
        request.requiresStuck = all
        try await run.database.perform(request, with: run.engine)
    }
}

private struct StoredRun {
    let database: SagaDatabase
    let engine: any RunEngine
    let reference: RunReference

    static func find(_ id: String, in databases: [SagaDatabase]) async throws -> StoredRun {
        var found: [StoredRun] = []
        for database in databases {
            for engine in try await database.engines() {
                let reference = RunReference(kind: engine.runKind, id: id)
                guard try await engine.run(withID: id) != nil, try await database.owns(reference) else { continue }
                found.append(StoredRun(database: database, engine: engine, reference: reference))
                break
            }
        }
        guard let run = found.first else { throw AppError("there is no saga '\(id)'; `sagas list` shows their IDs") }
        guard found.count == 1 else {
            throw AppError("several components have a saga '\(id)'; choose one with --component")
        }
        return run
    }

    static func stuck(in databases: [SagaDatabase]) async throws -> [StoredRun] {
        var found: [StoredRun] = []
        for database in databases {
            if let error = database.registrationError { throw error }
            for engine in try await database.engines() {
                var query = RunQuery(limit: .max)
                query.status = .stuck
                repeat {
                    let page: RunListing = try await engine.runs(matching: query)
                    for run in page.runs where try await database.owns(run.reference) {
                        found.append(StoredRun(database: database, engine: engine, reference: run.reference))
                    }
                    query.before = page.next
                } while query.before != nil
            }
        }
        return found
    }
}
