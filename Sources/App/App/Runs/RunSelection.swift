import ArgumentParser
import Foundation

/// The flags that narrow the runs of a subcommand of `runs`.
struct RunFilter: ParsableArguments {
    @Option(help: "Only the runs of the job, workflow or saga with this name.") var kind: String?
    @Option(
        help: "Only runs of this type: job, workflow or saga.", transform: { try Self.choose($0, RunType.allCases) })
    var type: RunType?
    @Option(
        help: "Only runs with this status, such as parked, failed, retrying or waiting.",
        transform: { try Self.choose($0, RunStatus.ofRuns) })
    var status: RunStatus?
    @Option(help: "Only the runs of this tenant.") var tenant: String?
    @Flag(help: "Only runs that have not ended.") var unfinished: Bool = false

    var isEmpty: Bool { kind == nil && type == nil && status == nil && tenant == nil && !unfinished }

    func query(limit: Int) -> RunQuery {
        var query = RunQuery(limit: limit)
        query.kind = kind
        query.type = type
        query.status = status
        query.tenant = tenant
        query.isUnfinishedOnly = unfinished
        return query
    }

    private static func choose<Choice: RawRepresentable<String>>(_ text: String, _ all: [Choice]) throws -> Choice {
        if let choice = all.first(where: { $0.rawValue == text }) { return choice }
        throw ValidationError("Use one of \(all.map(\.rawValue).joined(separator: ", ")).")
    }
}

/// The runs to which an action of the command line applies.
struct RunSelection: ParsableArguments {
    /// The number of rejections that are printed. The others are only counted.
    private static let maxPrintedRejections: Int = 20

    static var author: String { AppVariables.current["USER"] ?? "operator" }

    @Argument(help: "The ID of one run, as `runs list` shows it.") var id: String?
    @Flag(help: "The runs of all kinds.") var all: Bool = false
    @OptionGroup var filter: RunFilter
    @Option(help: "The reason, which is stored with each run.") var reason: String?

    func validate() throws {
        guard (all || !filter.isEmpty) == (id == nil) else {
            throw ValidationError("Give either an ID, or --all or filters such as --kind.")
        }
    }

    /// A run that rejects a bulk action does not keep it from the others, but makes the command fail.
    func perform(_ action: RunAction, in databases: [SagaDatabase]) async throws {
        for database in databases { try await database.runs(mayMigrate: true) }
        let reason: String = reason ?? "\(action.kind.pastTense) from the command line"
        if let id {
            let (database, detail) = try await databases.findRun(id)
            try await database.perform(
                RunRequest(
                    requestID: UUID().uuidString, run: detail.summary.reference, action: action, payload: "",
                    by: Self.author, reason: reason))
            return print(action.kind == .cancel ? "It is cancelled." : "The next attempt is due now.")
        }
        let batch = RunBatch(
            requestID: UUID().uuidString, query: filter.query(limit: RunBatch.maxRuns).narrowed(for: action),
            action: action, by: Self.author, reason: reason)
        var count: Int = 0
        var rejected: Int = 0
        // The count is also of use after an error, since each batch has committed by itself.
        defer { print("Runs \(action.kind.pastTense): \(count).") }
        for database in databases {
            try await database.perform(batch) { outcome in
                let shown: [String] = Array(outcome.rejections.prefix(max(0, Self.maxPrintedRejections - rejected)))
                printTable(shown.map { [database.stored.schema.name, $0] })
                count += outcome.count
                rejected += outcome.rejections.count
            }
        }
        guard rejected == 0 else {
            throw AppError("\(rejected) of \(count + rejected) could not be \(action.kind.pastTense)")
        }
    }
}

extension [SagaDatabase] {
    /// Pauses or unpauses a kind wherever it is declared, and in all partitions.
    func setPaused(_ isPaused: Bool, kind: String) async throws {
        let request = RunPauseRequest(kind: kind, isPaused: isPaused, by: RunSelection.author)
        var components: Set<String> = []
        for database in self where try await database.runs(mayMigrate: true).perform(request) {
            components.insert(database.stored.schema.name)
        }
        guard !components.isEmpty else { throw AppError("there is no job or workflow '\(kind)'") }
        printTable([
            ["\(kind) is \(isPaused ? "paused" : "unpaused") in \(components.sorted().joined(separator: ", "))."]
        ])
    }

    /// Returns the one run with this ID, including its values.
    func findRun(_ id: String) async throws -> (database: SagaDatabase, detail: RunDetail) {
        var found: [(database: SagaDatabase, detail: RunDetail)] = []
        for database in self {
            guard let detail = try await database.runs().detail(RunLookup(id: id, type: nil, includesValues: true)),
                database.owns(detail.summary.reference)
            else { continue }
            found.append((database, detail))
        }
        guard let run = found.first else { throw AppError("there is no run '\(id)'; `runs list` shows their IDs") }
        guard found.count == 1 else {
            throw AppError("several components have a run '\(id)'; choose one with --component")
        }
        return run
    }
}
