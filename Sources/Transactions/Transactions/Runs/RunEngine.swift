package import ApusSQL

/// Lets an operator inspect and control the runs in one table. A run is one job, workflow execution or saga.
package protocol RunEngine: AnyObject, Sendable {
    var runTypes: [RunType] { get }
    /// The migrations without which the table lacks columns that these methods use.
    var requiredMigrations: [SQLMigration] { get }

    func runs(matching query: RunQuery) async throws -> RunListing

    /// Returns nil if the run is not in this database.
    ///
    /// - Parameter includesValues: whether to read the input, the results and the payloads, which are users' data.
    func run(withID id: String, includesValues: Bool) async throws -> RunDetail?

    /// Commits operators' actions and their audit records in one transaction. It skips a request whose `requestID` has
    /// been committed for its run before.
    ///
    /// - Returns: an error for each request that was rejected, and has changed nothing. Workflows and jobs use this
    ///   error type too.
    /// - Throws: `SQLError`; any error of a resolution, or of the payload of a workflow's signal.
    func perform(each requests: [RunRequest]) async throws -> [SagaError]

    /// Pauses or unpauses a kind. Returns false if it is not a job or workflow of this engine.
    func perform(_ request: RunPauseRequest) async throws -> Bool
}

extension RunEngine {
    package func run(withID id: String) async throws -> RunDetail? { try await run(withID: id, includesValues: false) }

    /// - Throws: `SagaError` if the action is rejected; `SQLError`.
    package func perform(_ request: RunRequest) async throws {
        if let rejection = try await perform(each: [request]).first { throw rejection }
    }
}

/// The sort of a run. Its kind is the name that the application has declared, such as `send-mail`.
public enum RunType: String, Sendable, Codable, CaseIterable {
    /// A job, or one time of a schedule.
    case job
    /// A run of a workflow.
    case workflow
    /// A saga or a try-confirm-cancel transaction.
    case saga

    /// The word in the names of the metrics and span attributes of such runs. Jobs share those of workflows.
    package var telemetryName: String { self == .saga ? "saga" : "workflow" }
}

/// The constants of the HTTP API through which the web console reaches the runs of an app.
package enum RunAPI {
    /// Takes a `RunQuery` and returns a `RunListing`.
    package static let listPath: String = "/internal/apus/runs/list"
    /// Takes a `RunLookup`. Returns an array with one `RunDetail`, or an empty array if the run is unknown.
    package static let detailPath: String = "/internal/apus/runs/detail"
    /// Takes a `RunRequest` and returns no content.
    package static let actionPath: String = "/internal/apus/runs/action"
    /// Takes a `RunBatch` and returns a `RunBatch.Outcome`.
    package static let batchPath: String = "/internal/apus/runs/batch"
    /// Takes a `RunPauseRequest`, and returns whether the component has the job or workflow.
    package static let pausePath: String = "/internal/apus/runs/pause"
    /// The header for the operator's token. It is not `Authorization`, because the host expects a user's token there.
    package static let tokenHeader: String = "apus-operator-token"
    /// The control plane stores each component's operator token under this prefix, as in `apus/runs/components/orders`.
    package static let componentPrefix: String = "apus/runs/components/"
}

package struct RunReference: Hashable, Sendable, Codable {
    /// The console's log of actions has stored the type as `kind`.
    private enum CodingKeys: String, CodingKey {
        case type = "kind"
        case id
    }

    package let type: RunType
    package let id: String

    package init(type: RunType, id: String) {
        self.type = type
        self.id = id
    }
}

/// A request for the details of one run.
package struct RunLookup: Sendable, Codable {
    package let id: String
    /// Nil for a run of any type.
    package let type: RunType?
    /// Whether the reader may see the input, the results and the payloads.
    package let includesValues: Bool

    package init(id: String, type: RunType?, includesValues: Bool) {
        self.id = id
        self.type = type
        self.includesValues = includesValues
    }
}
