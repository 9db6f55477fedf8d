import NIOCore

extension Caller {
    package typealias Authenticate = @Sendable (_ bearerToken: String) async throws -> Caller

    /// The unverified `Authorization` field of the call that the current task handles.
    package static var incomingAuthorization: String? { CallCredentials.incomingFields.first }

    /// Authenticates a call from its `Authorization` fields. Returns `anonymous` if they hold no bearer token.
    ///
    /// - Throws: `Problem` 400 for several fields or a malformed token, or what `authenticate` throws.
    package static func authenticated(_ fields: [String], by authenticate: Authenticate) async throws -> Caller {
        guard let token = try BearerToken(fields: fields) else { return .anonymous }
        return try await authenticated(token, by: authenticate)
    }

    /// Returns the caller of a token, which keeps the token for the calls that it makes.
    package static func authenticated(_ token: BearerToken, by authenticate: Authenticate) async throws -> Caller {
        var caller = try await authenticate(token.text)
        caller.token = caller.subject == nil ? nil : token
        return caller
    }
}

extension RPCService {
    /// Returns a copy of the service that sets `Caller.current` from each call's bearer token. HTTP requests do not
    /// need this wrapper, because `ServiceResponder` authenticates them.
    package func authenticating(by authenticate: Caller.Authenticate?) -> RPCService {
        guard let authenticate else { return self }
        return withinEach(method: { _ in CallAuthenticator(authenticate) })
    }
}

private final class CallAuthenticator: MethodMiddleware {
    private let authenticate: Caller.Authenticate

    init(_ authenticate: @escaping Caller.Authenticate) { self.authenticate = authenticate }

    func run(_ call: @Sendable () async throws -> ByteBuffer) async throws -> ByteBuffer {
        let caller = try await Caller.authenticated(CallCredentials.incomingFields, by: authenticate)
        return try await Caller.$current.withValue(caller) { try await call() }
    }
}
