/// Why an identity could not be given, got or managed. The message says what to do.
public struct IdentityError: Error, Sendable, CustomStringConvertible {
    public struct Code: RawRepresentable, Hashable, Sendable {
        public let rawValue: String

        public init(rawValue: String) {
            self.rawValue = rawValue
        }

        /// A name, a setting, a file or a request is not what it must be.
        public static let invalid = Code(rawValue: "invalid")
        /// The proof does not count; sending it again does not help.
        public static let refused = Code(rawValue: "refused")
        /// The authority, or what it needs, is away; try again.
        public static let unavailable = Code(rawValue: "unavailable")
        /// The store has no trust domain.
        public static let notInitialized = Code(rawValue: "not initialized")
        /// The trust domain is in a state that does not allow this now.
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

    public var description: String { message + (cause.map { " (\($0))" } ?? "") }
}

extension Duration {
    /// Rounded, for messages: "12 minutes".
    package var roughly: String {
        let seconds = abs(components.seconds)
        let units: [(name: String, seconds: Int64)] = [("days", 86_400), ("hours", 3600), ("minutes", 60)]
        guard let unit = units.first(where: { seconds >= 2 * $0.seconds }) else { return "\(seconds) s" }
        return "\((seconds + unit.seconds / 2) / unit.seconds) \(unit.name)"
    }
}
