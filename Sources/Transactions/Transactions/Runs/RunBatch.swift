/// An action on the next page of the runs that match a query. It is repeated until `Outcome.next` is nil.
///
/// A batch is one transaction for each table. It only changes rows, so the runs that it makes due queue within the
/// limits of their kinds.
package struct RunBatch: Sendable, Codable {
    package struct Outcome: Sendable, Codable {
        /// The number of runs to which the action was applied.
        package var count: Int = 0
        /// One sentence for each run that has rejected the action.
        package var rejections: [String] = []
        /// The `RunQuery.before` of the next batch; nil after the last one.
        package var next: RunPosition?
    }

    /// The maximum number of runs in a batch. Each takes several statements, and the runner may wait for their rows.
    package static let maxRuns: Int = 50

    /// The idempotency key, which may be the same for all batches of an action.
    package let requestID: String
    package var query: RunQuery
    package let action: RunAction
    package let by: String
    package let reason: String

    package init(requestID: String, query: RunQuery, action: RunAction, by: String, reason: String) {
        self.requestID = requestID
        self.query = query
        self.action = action
        self.by = by
        self.reason = reason
    }

    func request(for run: RunSummary) -> RunRequest {
        var request = RunRequest(
            requestID: requestID, run: run.reference, action: action, payload: "", by: by, reason: reason)
        request.requiredStatus = query.status
        return request
    }
}
