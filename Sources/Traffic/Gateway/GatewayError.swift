import ApusPrimitives

/// An error that prevents a gateway from starting or from applying an update.
public struct GatewayError: Error, CustomStringConvertible {
    public struct Code: Hashable, Sendable {
        private let name: String

        /// Cannot listen on the address: it is in use, or not allowed.
        package static let cannotListen = Code(name: "cannotListen")
        /// A setting is invalid; the message names the value.
        package static let invalidSetting = Code(name: "invalidSetting")
        /// `run` was called a second time, or `update` was called after the gateway had stopped.
        package static let alreadyRun = Code(name: "alreadyRun")
    }

    public let code: Code
    public let message: String
    public let cause: (any Error)?

    public var description: String { message + (cause.map { ": \(ErrorText.describe($0))" } ?? "") }
}
