import ApusSQL

/// Lists the processes whose code cannot continue a saga or workflow run, leaving the run to another program version.
///
/// It is stored as `skipped PROCESS,PROCESS REASON` in a column that is otherwise null for an unclaimed run: `run` for
/// a saga, and `awaits` for a workflow. Earlier releases ignore it. A listed process excludes the run from its queries
/// for due work. Otherwise the run would be fetched every time, and crowd out runs that the process can execute.
package struct SkipMark: Sendable {
    /// The maximum number of listed processes. Beyond it the oldest is unlisted, so that process may try the run again.
    static let maxProcesses: Int = 64
    private static let prefix: String = "skipped "

    let processes: [String]
    /// The reason why the last listed process cannot continue the run.
    package let reason: String

    package init?(_ text: String?) {
        guard let text, text.hasPrefix(Self.prefix) else { return nil }
        let parts: [Substring] = text.split(separator: " ", maxSplits: 2)
        guard parts.count == 3 else { return nil }
        processes = parts[1].split(separator: ",").map(String.init)
        reason = String(parts[2])
    }

    /// Returns the stored text of a mark that lists the processes of `earlier`, followed by `process`.
    static func text(adding process: String, to earlier: SkipMark?, reason: String) -> String {
        let all: [String] = (earlier?.processes ?? []).filter { $0 != process } + [process]
        return "\(prefix)\(all.suffix(maxProcesses).joined(separator: ",")) \(SagaState.message(reason))"
    }

    static func exists(in column: SQLQuery) -> SQLQuery { "\(column) LIKE 'skipped %'" }

    /// Returns an SQL condition that is true unless `column` holds a `SkipMark` that lists `process`.
    static func omits(_ process: String, in column: SQLQuery) -> SQLQuery {
        // The pattern is concatenated in SQL, because SQLite recompiles a statement whose LIKE pattern is a parameter.
        "(\(column) IS NULL OR \(column) NOT LIKE ('skipped %' || \(process) || '%'))"
    }
}
