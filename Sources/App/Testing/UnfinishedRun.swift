import Foundation

/// A row of `apus_workflows` that a test waits for.
struct UnfinishedRun {
    let id: String
    /// Its phase, and the error of its last attempt.
    let state: String
    /// The time from which it may be claimed, in milliseconds since 1970; nil while it is claimed.
    let due: Int64?
    /// Whether it waits for another attempt, and not for a timer of the application.
    let isRetry: Bool

    init(_ row: SQLRow) throws {
        let pending: WorkflowStatus.Pending? = try row.decode("pending", as: String?.self).flatMap {
            try? JSONDecoder().decode(WorkflowStatus.Pending.self, from: Data($0.utf8))
        }
        let isClaimed: Bool = try row.decode("owner", as: String?.self) != nil
        let phase: String = try isClaimed ? "running" : row.decode("phase")
        let error: String? = try row.decode("error", as: String?.self) ?? pending?.error
        id = try row.decode("id")
        state = phase + (error.map { " (\($0))" } ?? "")
        due = try isClaimed ? nil : row.decode("due_at_ms", as: Int64.self)
        isRetry = phase != "waiting" || pending?.kind == .step
    }
}
