/// The reason why `SQLConnection.barrier` rejected a call. The transaction must roll back; a retry cannot help.
public struct BarrierError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The kind of error. Later versions may add codes.
    public struct Code: RawRepresentable, Hashable, Sendable {
        public let rawValue: String

        public init(rawValue: String) {
            self.rawValue = rawValue
        }

        /// The call arrived after the call that undoes it, and must not run. Either a saga action arrived after its
        /// compensation, or a try arrived after its cancel (in a try-confirm-cancel transaction).
        public static let late = Code(rawValue: "late")
        /// The call contradicts the earlier calls for the same step: a confirm without a try, both a confirm and a
        /// cancel, or a mix of saga and try-confirm-cancel operations. Either two transactions share an ID, or the
        /// database has lost the record of an earlier call.
        package static let contradiction = Code(rawValue: "contradiction")
        /// An ID or the operation is missing or malformed.
        package static let invalidCall = Code(rawValue: "invalidCall")
    }

    public let code: Code
    /// A human-readable explanation.
    public let message: String

    public init(_ code: Code, _ message: String) {
        (self.code, self.message) = (code, message)
    }

    public var description: String { "\(code.rawValue): \(message)" }
}
