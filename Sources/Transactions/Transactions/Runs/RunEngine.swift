/// Lets an operator inspect and control the runs in one database. A run is one saga, or one execution of a workflow.
package protocol RunEngine: AnyObject, Sendable {
    var runKind: RunKind { get }

    func runs(matching query: RunQuery) async throws -> RunListing

    /// Returns nil if the run is not in this database.
    func run(withID id: String) async throws -> RunDetail?

    /// Commits an operator's action and its audit record, unless the same `requestID` has been committed before.
    ///
    /// - Throws: `SagaError` if the action is rejected (workflows use this error type too); `SQLError`.
    func perform(_ request: RunRequest) async throws
}

package enum RunKind: String, Sendable, Codable, CaseIterable {
    case saga, workflow
}

/// The constants of the HTTP API through which the web console reaches the sagas and workflows of an app.
package enum RunAPI {
    /// Takes a `RunQuery` and returns a `RunListing`.
    package static let listPath: String = "/internal/apus/runs/list"
    /// Takes a `RunReference`. Returns an array with one `RunDetail`, or an empty array if the run is unknown.
    package static let detailPath: String = "/internal/apus/runs/detail"
    /// Takes a `RunRequest` and returns no content.
    package static let actionPath: String = "/internal/apus/runs/action"
    /// The header for the operator's token. It is not `Authorization`, because the host expects a user's token there.
    package static let tokenHeader: String = "apus-operator-token"
    /// The control plane stores each component's operator token under this prefix, as in `apus/runs/components/orders`.
    package static let componentPrefix: String = "apus/runs/components/"
}

package struct RunReference: Hashable, Sendable, Codable {
    package let kind: RunKind
    package let id: String

    package init(kind: RunKind, id: String) {
        self.kind = kind
        self.id = id
    }
}
