/// An error of a workflow, or of an operation on one.
public struct WorkflowError: Error, Hashable, Sendable, CustomStringConvertible {
    public struct Code: RawRepresentable, Hashable, Sendable, Codable {
        public let rawValue: String

        public init(rawValue: String) {
            self.rawValue = rawValue
        }

        /// A step threw `WorkflowAbort`.
        package static let stepAborted = Code(rawValue: "stepAborted")
        /// A step has failed with a permanent error, has used up the attempts of its `retry`, or has a result that cannot be
        /// stored. The step may have taken effect.
        public static let stepFailed = Code(rawValue: "stepFailed")
        /// The run whose result was requested, such as a child run, threw an error.
        public static let failed = Code(rawValue: "failed")
        /// The run whose result was requested, such as a child run, was cancelled.
        public static let cancelled = Code(rawValue: "cancelled")
        /// There is no such run, or it was purged.
        public static let notFound = Code(rawValue: "notFound")
        /// The run has ended, and takes no signals.
        public static let ended = Code(rawValue: "ended")
        /// The run has too many unconsumed signals. Send this one again later.
        public static let overloaded = Code(rawValue: "overloaded")
        /// An identifier, a name, a value, a setting or a file is not acceptable; trying again does not help.
        public static let invalid = Code(rawValue: "invalid")
        /// The workflow's current code does not match the recorded history of a run, so the run cannot be replayed.
        package static let cannotReplay = Code(rawValue: "cannotReplay")
    }

    public let code: Code
    /// A readable explanation. If a step threw an error, the workflow gets only the error's text, because the text is
    /// all that a replay can restore from the history.
    public let message: String

    init(_ code: Code, _ message: String) {
        self.code = code
        self.message = message
    }

    public var description: String { message }
}

/// A business failure, thrown by a step: there is no retry, and the workflow gets `WorkflowError.Code.stepAborted` with
/// `reason` as the message.
public struct WorkflowAbort: Error, Hashable, Sendable, CustomStringConvertible {
    public let reason: String

    public init(_ reason: String) {
        self.reason = reason
    }

    public var description: String { reason }
}
