import ApusNet
import ApusPrimitives
package import ApusRPC
import HTTPTypes
import NIOCore

/// The keys by which `CallerShares` and `ConnectionLimit` tell callers apart.
///
/// A caller is a verified user, or else a client's network. Where a request is admitted before its token is verified,
/// the token counts only if the process has verified it before, so a client gains nothing by making tokens up.
package enum CallerKey {
    private static let maxRememberedTokens: Int = 65_536
    /// The key of all calls that have an unknown token and no known address.
    private static let stranger: Int = 0
    /// The keys of users, by the hashes of their verified tokens.
    private static let users: Locked<[Int: Int]> = Locked([:])

    /// Counts later requests with `token` as those of `caller`, if that is a user.
    package static func remember(_ token: String, of caller: Caller) {
        guard let user: Int = caller.subject?.hashValue else { return }
        let hash: Int = token[...].hashValue
        users.withLock { users in
            if users.count >= maxRememberedTokens, users[hash] == nil { users.removeAll(keepingCapacity: true) }
            users[hash] = user
        }
    }

    /// Returns a function that verifies tokens as `authenticate` does, and remembers their users.
    static func remembering(_ authenticate: Caller.Authenticate?) -> Caller.Authenticate? {
        guard let authenticate else { return nil }
        return { token in
            let caller: Caller = try await authenticate(token)
            remember(token, of: caller)
            return caller
        }
    }

    /// Returns the key of an HTTP request.
    ///
    /// - Parameter caller: nil if the request's token has not been verified yet.
    static func of(_ caller: Caller?, _ head: HTTPRequest, from peer: SocketAddress?, trustedProxies: Int) -> Int {
        if let subject = caller?.subject { return subject.hashValue }
        if caller == nil, let user = head.headerFields[.authorization].flatMap(rememberedUser) { return user }
        guard trustedProxies > 0 else { return peer?.networkKey ?? 0 }
        let fields: [String] = head.headerFields[values: RequestRules.forwardedFor]
        return RequestRules.address(of: peer, fields, trustedProxies: trustedProxies)?.network.hashValue ?? 0
    }

    /// The key of the current RPC call. It is nil for a call without a token, unless the host records addresses.
    static var ofCurrentCall: Int? {
        let network: Int? = RequestRules.clientAddress?.network.hashValue
        guard let authorization = Caller.incomingAuthorization else { return network }
        return rememberedUser(of: authorization) ?? network ?? stranger
    }

    private static func rememberedUser(of authorization: String) -> Int? {
        let hash: Int = Substring(authorization.utf8.drop { $0 != UInt8(ascii: " ") }.dropFirst()).hashValue
        return users.withLock { $0[hash] }
    }
}
