/// One saga or workflow run with its history, as an operator sees it. Times are in milliseconds since 1970.
package struct RunDetail: Sendable, Codable {
    package struct Step: Sendable, Codable {
        package let name: String
        /// The kind of step, such as `timer` or `confirm`; nil for an ordinary step.
        package let role: String?
        package let status: RunStatus
        package var attempts: Int = 0
        package var compensationAttempts: Int = 0
        package var startedAt: Int64?
        package var endedAt: Int64?
        /// The time of the next attempt, or the end of a wait.
        package var dueAt: Int64?
        package var error: String?
        package var failedAttempts: [FailedAttempts] = []
    }

    package let summary: RunSummary
    package let owner: String?
    /// The ID of the parent workflow run; nil unless this run is a child workflow.
    package var parent: String?
    /// The error that made a saga start compensating, or made it stuck.
    package var cause: String?
    package var steps: [Step]
    package var omittedSteps: Int = 0
    /// The past actions of operators, oldest first.
    package var interventions: [RunIntervention]
    package var actions: [RunAction]
}
