import Foundation

/// The output of `runs list` and `runs show`, as tables for `printTable`, which makes the users' text harmless.
enum RunTables {
    typealias Table = [[String]]

    /// Lists up to `query.limit` runs of each database.
    static func list(_ query: RunQuery, in databases: [SagaDatabase]) async throws -> [Table] {
        var rows: Table = [["COMPONENT", "TYPE", "ID", "STATUS", "STARTED", "NEXT", "ERROR"]]
        var paused: Table = []
        for database in databases {
            let runs: RunOperator = try await database.runs()
            var page: RunQuery = query
            var found: [RunSummary] = []
            repeat {
                let listing: RunListing = try await runs.list(page)
                for run in listing.runs where database.owns(run.reference) { found.append(run) }
                page.before = listing.next
                paused += listing.pausedKinds.map { [database.stored.schema.name, $0] }.filter { !paused.contains($0) }
            } while page.before != nil && found.count < query.limit
            rows += found.prefix(query.limit).map {
                [
                    database.stored.schema.name, $0.reference.type.rawValue, $0.reference.id, $0.status.rawValue,
                    text($0.startedAt), text($0.nextAt), $0.error ?? "",
                ]
            }
        }
        return [rows, paused.isEmpty ? [] : [["COMPONENT", "PAUSED KIND"]] + paused]
    }

    static func show(_ run: RunDetail) -> [Table] {
        let summary: RunSummary = run.summary
        let facts: Table = [
            [summary.reference.type.rawValue, summary.kind], ["tenant", summary.tenant ?? ""],
            ["next", text(summary.nextAt)],
            [summary.reference.type == .saga ? "state" : "input", text(run.input)], ["result", text(run.output)],
        ]
        let steps: Table = run.steps.map {
            [
                $0.name, $0.status.rawValue, "\($0.attempts)", "\($0.compensationAttempts)", text($0.dueAt),
                $0.error ?? text($0.value),
            ]
        }
        let signals: Table = run.signals.map { [$0.name, text($0.sentAt), text($0.payload)] }
        return [
            [[summary.reference.id, summary.status.rawValue, summary.error ?? ""]], facts.filter { !$0[1].isEmpty },
            run.omittedSteps > 0 ? [["The first \(run.omittedSteps) steps are left out."]] : [],
            steps.isEmpty ? [] : [["STEP", "STATUS", "ATTEMPTS", "UNDO ATTEMPTS", "NEXT", "RESULT OR ERROR"]] + steps,
            signals.isEmpty ? [] : [["SIGNAL", "SENT", "PAYLOAD"]] + signals,
            run.interventions.map {
                [text($0.at), $0.action.kind.pastTense, $0.action.step ?? "", "by \($0.by): \($0.reason)"]
            },
        ]
    }

    private static func text(_ milliseconds: Int64?) -> String {
        milliseconds.map { Date(milliseconds: $0).ISO8601Format() } ?? ""
    }

    private static func text(_ value: RunValue?) -> String {
        value.map { $0.isTruncated ? "\($0.json)… (\($0.byteCount) bytes)" : $0.json } ?? ""
    }
}
