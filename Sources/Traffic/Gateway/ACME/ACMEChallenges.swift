import ApusHTTP
import ApusPrimitives
import ApusTraffic

/// The responses to the `http-01` challenges that are being validated (RFC 8555, section 8.3).
final class ACMEChallenges: Sendable {
    private static let prefix: String = "/.well-known/acme-challenge/"

    /// The response body ("key authorization") for each pending challenge, keyed by the challenge's token.
    private let pending: Locked<[String: String]> = Locked([:])

    func serving(_ keyAuthorization: String, token: String, _ body: () async throws -> Void) async throws {
        pending.withLock { $0[token] = keyAuthorization }
        defer { pending.withLock { $0[token] = nil } }
        try await body()
    }

    /// Returns the response to a pending challenge, or nil to route the request normally. The result is also nil for an
    /// unknown token, because a service behind the gateway may be running ACME challenges of its own.
    func response(to head: RequestHead) -> LocalReply? {
        let token: String? = head.withView { view in
            guard view.path.starts(with: Self.prefix.utf8) else { return nil }
            return String(decoding: view.path.dropFirst(Self.prefix.utf8.count), as: UTF8.self)
        }
        guard let token, let text = pending.withLock({ $0[token] }) else { return nil }
        return LocalReply(
            status: 200, reason: "OK", headers: [("content-type", "application/octet-stream")], body: Array(text.utf8))
    }
}
