import ApusPrimitives

/// An error in issuing, obtaining or managing an identity. The message says what to do.
public struct IdentityError: Error, Sendable, CustomStringConvertible {
    public struct Code: RawRepresentable, Hashable, Sendable {
        public let rawValue: String

        public init(rawValue: String) {
            self.rawValue = rawValue
        }

        /// A name, setting, file or request is invalid.
        public static let invalid = Code(rawValue: "invalid")
        /// The proof was rejected, and retrying will not help.
        public static let refused = Code(rawValue: "refused")
        /// The authority or one of its dependencies is unavailable; retry later.
        public static let unavailable = Code(rawValue: "unavailable")
        /// The store has no trust domain.
        package static let notInitialized = Code(rawValue: "not initialized")
        /// The current state of the trust domain does not allow the operation.
        public static let conflict = Code(rawValue: "conflict")
    }

    package static let noTrustDomain = IdentityError(
        .notInitialized, "the store has no trust domain: run `apus mesh init`")

    public var code: Code
    public var message: String
    public var cause: (any Error)?

    public init(_ code: Code, _ message: String, cause: (any Error)? = nil) {
        (self.code, self.message, self.cause) = (code, message, cause)
    }

    public var description: String { message + (cause.map { " (\(ErrorText.describe($0)))" } ?? "") }
}

extension Duration {
    /// A rounded description for messages, such as "12 minutes".
    package var roughly: String {
        let seconds = abs(components.seconds)
        let units: [(name: String, seconds: Int64)] = [("days", 86_400), ("hours", 3600), ("minutes", 60)]
        guard let unit = units.first(where: { seconds >= 2 * $0.seconds }) else { return "\(seconds) s" }
        return "\((seconds + unit.seconds / 2) / unit.seconds) \(unit.name)"
    }
}
