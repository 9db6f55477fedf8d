/// Everything that is needed to replay one run. Values are JSON texts.
public struct WorkflowHistory: Hashable, Sendable, Codable {
    /// A call that the workflow made, and its outcome.
    public struct Event: Hashable, Sendable, Codable {
        public enum Kind: String, Hashable, Sendable, Codable {
            case step
            case timer
            case signal
            /// A child was started.
            case child
            /// The result of a child was received.
            case result
            /// A version marker: the run took a code path that was added in a later version of the workflow.
            case change
            /// The workflow read the current time.
            case time
            /// The run's cancellation reached its code, at the call with this name. The value is the reason, as plain text.
            case cancellation
        }

        public let kind: Kind
        public let name: String
        /// The result or payload as JSON. Nil if the call has none, has failed, or timed out waiting for a signal.
        public var value: String?
        public var errorCode: WorkflowError.Code?
        public var error: String?

        var byteCount: Int { name.utf8.count + (value?.utf8.count ?? 0) + (error?.utf8.count ?? 0) }
    }

    static let currentFormat = 1

    /// The format version of an exported file.
    public var format = currentFormat
    public let status: WorkflowStatus
    /// The workflow's input. Like `events`, it is replaced by each `WorkflowSteps.startOver`.
    public let input: String
    public let events: [Event]
}

/// The kind and name by which a replay compares a call of the workflow with its history.
struct WorkflowCall: Equatable, CustomStringConvertible {
    let kind: WorkflowHistory.Event.Kind
    let name: String

    var description: String { kind.named(name) }
}

extension WorkflowHistory.Event.Kind {
    func named(_ name: String) -> String { "\(self == .result ? "the result of child" : rawValue) \"\(name)\"" }
}
