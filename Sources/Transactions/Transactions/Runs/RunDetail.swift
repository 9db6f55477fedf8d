/// One run with its history, as an operator sees it. Times are in milliseconds since 1970.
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
        /// The result of a workflow's step, or the payload of the signal that it has taken.
        package var value: RunValue?
    }

    /// A signal that a saga has received, or that a workflow has not taken yet.
    package struct Signal: Sendable, Codable {
        package let name: String
        package var sentAt: Int64?
        package var payload: RunValue?
    }

    /// The maximum length of `signals`.
    static let maxSignals: Int = 100

    package let summary: RunSummary
    package let owner: String?
    /// The ID of the parent workflow run; nil unless this run is a child workflow.
    package var parent: String?
    /// The error that made a saga start compensating, or parked it.
    package var cause: String?
    package var steps: [Step]
    package var omittedSteps: Int = 0
    /// The past actions of operators, oldest first.
    package var interventions: [RunIntervention]
    package var actions: [RunAction]
    /// The oldest signals.
    package var signals: [Signal] = []
    /// The input, or the current state of a saga. Like all values, it is nil unless the lookup `includesValues`.
    package var input: RunValue?
    package var output: RunValue?
}
