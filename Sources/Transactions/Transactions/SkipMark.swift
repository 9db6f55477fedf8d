import ApusSQL

/// A mark on a saga or workflow run. It lists the processes that skipped the run because their version cannot continue
/// it.
///
/// A listed process normally excludes the run from its polls. Otherwise the same skipped runs would fill every poll,
/// and crowd out the runs that the process can execute.
///
/// The mark is stored as `skipped PROCESS,PROCESS REASON` in the `run` column of a saga, or the `awaits` column of a
/// workflow. Those columns are otherwise null for an unclaimed run.
package struct SkipMark: Sendable {
    /// The maximum length of `processes`. Adding more drops the oldest process, which may then try the run again.
    static let maxProcesses: Int = 64
    private static let prefix: String = "skipped "

    let processes: [String]
    package let reason: String

    package init?(_ text: String?) {
        guard let text, text.hasPrefix(Self.prefix) else { return nil }
        let parts: [Substring] = text.split(separator: " ", maxSplits: 2)
        guard parts.count == 3 else { return nil }
        processes = parts[1].split(separator: ",").map(String.init)
        reason = String(parts[2])
    }

    /// Returns the encoded `SkipMark` that adds `process` to the `earlier` list of processes that skipped a run.
    static func text(adding process: String, to earlier: SkipMark?, reason: String) -> String {
        let all: [String] = (earlier?.processes ?? []).filter { $0 != process } + [process]
        return "\(prefix)\(all.suffix(maxProcesses).joined(separator: ",")) \(SagaState.message(reason))"
    }

    static func exists(in column: SQLQuery) -> SQLQuery { "\(column) LIKE 'skipped %'" }

    /// Returns an SQL condition that is true unless `column` holds a `SkipMark` that lists `process`.
    static func omits(_ process: String, in column: SQLQuery) -> SQLQuery {
        // Build the pattern with `||`. SQLite recompiles a statement on every run if its LIKE pattern is a parameter.
        "(\(column) IS NULL OR \(column) NOT LIKE ('skipped %' || \(process) || '%'))"
    }
}
