/// What becomes of a request.
public enum MeshVerdict: Hashable, Sendable {
    /// How an allowed request is passed on. The verdict holds only for the request with all these changes.
    public struct Admission: Hashable, Sendable {
        public struct Header: Hashable, Sendable {
            /// In lower case.
            public let name: String
            /// Has no control characters.
            public let value: String

            public init(name: String, value: String) { (self.name, self.value) = (name, value) }
        }

        /// The target, with its query, that the service must get in place of the one that was sent: the normalized
        /// path is the one that was judged (`/admin/../public` was allowed as `/public`). Nil if it stays.
        public var path: String?
        /// In lower case. Every header of these names is removed first; all of `addedHeaders` are among them.
        public var removedHeaders: [String] = []
        public var addedHeaders: [Header] = []
        /// Of the request's verified token.
        public var claims: TokenClaims?
        /// The headers that an external authorization service adds to the response.
        public var responseHeaders: [Header] = []
        /// The source of `responseHeaders`, which also says what becomes of the response's own headers of those names.
        package var responseChanges: [ExternalHeaderChange] = []

        public init() {}

        /// Whether the request goes on as it came.
        public var changesNothing: Bool { path == nil && removedHeaders.isEmpty }
    }

    public struct Denial: Hashable, Sendable {
        /// 403 by a policy, 401 for a bad token, 400 for a request that Istio refuses as malformed.
        public let status: Int
        /// Such as `AuthorizationPolicy shop/payment rules[0]`.
        public let rule: String
        /// For the caller. It repeats nothing from the request.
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
