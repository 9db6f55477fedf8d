/// The result of checking a request against the policies.
public enum MeshVerdict: Hashable, Sendable {
    /// The changes to make before an allowed request is forwarded. The verdict holds only with all of them.
    public struct Admission: Hashable, Sendable {
        public struct Header: Hashable, Sendable {
            /// The name, in lowercase.
            public let name: String
            /// The value, without control characters.
            public let value: String

            public init(name: String, value: String) { (self.name, self.value) = (name, value) }
        }

        /// The normalized target and query that the service must get instead of the original; nil if unchanged. The
        /// policies were checked against this path: `/admin/../public` was allowed as `/public`.
        public var path: String?
        /// The lowercase names of the headers to remove first. They include every name in `addedHeaders`.
        public var removedHeaders: [String] = []
        public var addedHeaders: [Header] = []
        /// The claims of the request's verified token.
        public var claims: TokenClaims?
        /// The headers that an external authorization service adds to the response.
        public var responseHeaders: [Header] { responseChanges.resolved { _ in false }.added }
        /// The changes behind `responseHeaders`, with how each one merges with the response's existing headers.
        package var responseChanges: [ExternalHeaderChange] = []

        public init() {}

        /// Whether the request is forwarded unchanged.
        package var changesNothing: Bool { path == nil && removedHeaders.isEmpty }
    }

    public struct Denial: Hashable, Sendable {
        /// 403 for a denial by a policy, 401 for an invalid token, and 400 for a request that Istio deems malformed.
        public let status: Int
        /// The rule that denied the request, such as `AuthorizationPolicy shop/payment rules[0]`.
        public let rule: String
        /// The message for the caller. It echoes nothing from the request.
        public let message: String
        /// The response of an external authorization service, which an HTTP caller gets instead of `status` and
        /// `message`.
        public var response: ExternalResponse?

        public init(status: Int, rule: String, message: String) {
            (self.status, self.rule, self.message) = (status, rule, message)
        }
    }

    case allow(Admission)
    case deny(Denial)
    /// A token's signature must be checked, or an external authorization service asked. Call
    /// `await PolicyGuard.decide(_:)`, which never returns this.
    case pending
}
