/// The user or program on whose behalf a handler runs.
///
///     service.on(Orders.list) { _ in try await orders.all(of: Caller.current.user) }
///
/// A host sets `current` from the bearer token of each call, with `HostSettings.authenticate`. Two callers are equal if
/// their subjects, scopes and claims are. Printing or dumping a caller never reveals its token.
public struct Caller: Sendable, Hashable, CustomStringConvertible {
    /// The caller of the current handler; `anonymous` outside a handler and for a call without a token.
    @TaskLocal public static var current: Caller = .anonymous

    /// A caller that has not authenticated.
    public static let anonymous: Caller = Caller()

    /// The ID of the user or program; nil if the caller is anonymous.
    public let subject: String?
    /// The scopes that the token is limited to; nil if it names none, or if the caller is anonymous.
    public let scopes: [String]?
    /// The other claims of the token, such as a tenant or a role.
    public let claims: [String: String]
    /// The verified token of this caller. A client with `ServiceClientSettings.forwardsCaller` sends it downstream.
    package internal(set) var token: BearerToken?

    /// Creates an authenticated caller whose subject is `user`.
    public init(user: String, scopes: [String]? = nil, claims: [String: String] = [:]) {
        subject = user
        self.scopes = scopes
        self.claims = claims
    }

    private init() {
        subject = nil
        scopes = nil
        claims = [:]
    }

    /// The caller's `subject`, for handlers that require an authenticated caller.
    ///
    /// - Throws: `Problem` 401 with `WWW-Authenticate` if the caller is anonymous.
    public var user: String {
        get throws {
            guard let subject else { throw Problem.missingToken() }
            return subject
        }
    }

    /// Returns the token with which the caller has authenticated, for an API that must send it back.
    ///
    /// Whoever has it can act as the caller, so do not log or store it. A response with it lets scripts read the token of
    /// an `HttpOnly` cookie.
    ///
    /// - Throws: `Problem` 401 if the caller is anonymous, or was not made from a token.
    public func revealToken() throws -> String {
        guard let token else { throw Problem.missingToken() }
        return token.text
    }

    /// The subject, or "anonymous".
    public var description: String { subject ?? "anonymous" }

    /// Sends a bearer token with the calls that `body` makes.
    ///
    ///     try await Caller.withToken(token) { try await client.call(Orders.list, of: "orders", by: .frames) }
    ///
    /// This applies to `ServiceClient`, actors, `FrameClient`, `NetRPCClient`, and `GRPCClient` calls of an `RPCMethod`
    /// or `RPCStreamingMethod`. A request with its own `Authorization` header keeps it. `Caller.current` does not
    /// change.
    ///
    /// - Parameter token: 1 to 16,384 visible ASCII characters, without the prefix "Bearer".
    /// - Throws: `Problem` 400 for any other token, or what `body` throws.
    public static func withToken<Value>(_ token: String, _ body: () async throws -> Value) async throws -> Value {
        try await CallCredentials.$current.withValue(.outgoing(BearerToken(token))) { try await body() }
    }

    /// Runs `body` without the current task's caller and token. Use it for work that is shared between callers.
    package static func anonymously<Value>(_ body: () async throws -> Value) async rethrows -> Value {
        try await $current.withValue(.anonymous) {
            try await CallCredentials.$current.withValue(nil) { try await body() }
        }
    }

    public static func == (left: Caller, right: Caller) -> Bool {
        left.subject == right.subject && left.scopes == right.scopes && left.claims == right.claims
    }

    public func hash(into hasher: inout Hasher) { hasher.combine(subject) }
}
