import ApusEtcdAPI
import ApusGRPC
import SwiftProtobuf

// Authentication of calls. A client may log in on one member and immediately use the token on another. If this member
// has not applied that login from the log yet, the call waits for it instead of failing.
extension LocalMember {
    /// Authenticates the call and passes its caller (nil if anonymous) to `body`. Any error fails the call.
    func asCaller(
        _ head: GRPCRequestHead, _ answer: GRPCAnswer, _ body: @escaping @Sendable (Caller?) throws -> Void
    ) {
        let token = Self.token(head)
        guard let token, tokens.isAhead(token) else {
            return answer.attempt { try body(try caller(token: token, head)) }
        }
        read(linearizable: true) { machine in
            answer.attempt {
                _ = try machine.get()
                try body(try self.caller(token: token, head))
            }
        }
    }

    /// Returns the user that a call's token or client certificate identifies, or nil.
    ///
    /// The token may come from a login on another member that has not been replicated to this one yet. In that case,
    /// this member first catches up with the log by making a linearizable read.
    ///
    /// - Throws: `.invalidAuthToken`, or the error of that read.
    func knownCaller(_ head: GRPCRequestHead) async throws(EtcdError) -> Caller? {
        let token = Self.token(head)
        if let token, tokens.isAhead(token) { try await read(linearizable: true) { _ in } }
        return try caller(token: token, head)
    }

    /// Returns the user that a call's token or client certificate identifies, or nil. It may reject a new token from
    /// another member, if the login has not been replicated here yet. Use `knownCaller` to wait for replication.
    ///
    /// - Throws: `.invalidAuthToken`.
    func caller(_ head: GRPCRequestHead) throws(EtcdError) -> Caller? {
        try caller(token: Self.token(head), head)
    }

    private func caller(token: String?, _ head: GRPCRequestHead) throws(EtcdError) -> Caller? {
        if token == nil, !settings.clientCertAuth { return nil }
        // Tokens are ignored while authentication is disabled, as in etcd since 3.5.10.
        guard tokens.isEnabled else { return nil }
        if let token { return try tokens.caller(of: token) }
        guard let certificate = head.peer.certificate, let name = CertificateName.commonName(of: certificate) else {
            return nil
        }
        return tokens.caller(named: name)
    }

    /// Returns the call's auth token, which gRPC clients send as `token`, and the JSON gateway as `authorization`.
    private static func token(_ head: GRPCRequestHead) -> String? {
        head.text("token") ?? head.text("authorization")
    }
}

extension GRPCService {
    mutating func unary<Request: Message, Reply: Message>(
        _ method: String, by member: LocalMember,
        _ handler: @escaping @Sendable (Request, Caller?) async throws(EtcdError) -> Reply
    ) {
        unary(method) { (request: Request, call: GRPCServerCall) in
            try await EtcdError.asStatus { try await handler(request, member.knownCaller(call.head)) }
        }
    }
}
