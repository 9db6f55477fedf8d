import ApusSQL

/// Marks a run that some processes cannot continue, because it does not match their version of the code.
///
/// The column `skipped_by` lists their leases, and their claims leave the run out. Otherwise the same runs would fill every
/// claim. A restarted process has another lease, and tries again.
enum SkipMark {
    /// The maximum number of listed processes. Adding more drops the oldest, which may then try the run again.
    static let maxProcesses: Int = 64

    /// Returns the assignments that release a claimed run to the other processes. Its due time is that of its first skip.
    static func assignments(for claim: RunClaim, of runner: Runner, reason: String) -> SQLQuery {
        """
        owner = NULL, run = NULL, is_ready = 1, due_at_ms = \(claim.skippedBy == nil ? runner.clock.now() : claim.run.dueAt),
        skipped_by = \(adding(runner.lease.id, to: claim.skippedBy)), skip_reason = \(SagaState.message(reason))
        """
    }

    /// Returns the value of `skipped_by` with one more process.
    static func adding(_ lease: String, to earlier: String?) -> String {
        let others: [String] = (earlier ?? "").split(separator: ",").map(String.init).filter { $0 != lease }
        return (others + [lease]).suffix(maxProcesses).joined(separator: ",")
    }

    /// Returns the condition that a process has not skipped a run.
    static func omits(_ lease: String) -> SQLQuery {
        // Build the pattern with `||`. SQLite recompiles a statement on every run if its LIKE pattern is a parameter.
        "(skipped_by IS NULL OR skipped_by NOT LIKE ('%' || \(lease) || '%'))"
    }
}
