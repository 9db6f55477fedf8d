import ApusGRPC
import ApusNet
import ApusSecurity
import Foundation
import NIOCore
import NIOSSL
import X509

/// A workload's client for the authority, over TCP or a Unix socket. It verifies the authority before it sends a proof.
struct AuthorityClient: Sendable {
    private static let timeout = Duration.seconds(10)

    private let settings: IdentitySettings
    private let endpoints: [GRPCEndpoint]
    private let token: JoinToken?

    init(_ settings: IdentitySettings) throws(IdentityError) {
        self.settings = settings
        endpoints = try settings.authority.split(separator: ",", omittingEmptySubsequences: false).map {
            text throws(IdentityError) in
            guard let endpoint = GRPCEndpoint(text.trimmingCharacters(in: .whitespaces)),
                !text.contains("://") || text.contains("unix:")
            else {
                throw IdentityError(.invalid, "the authority's address '\(text)' is neither host:port nor unix:path")
            }
            return endpoint
        }
        if case .joinToken(let text) = settings.proof {
            token = try JoinToken(text.trimmingCharacters(in: .whitespacesAndNewlines))
        } else {
            token = nil
        }
        let hasBundle = try !bundle().isEmpty
        let isLocal = endpoints.allSatisfy { if case .unixSocket = $0 { true } else { false } }
        switch settings.proof {
        case .unixUser where !isLocal:
            throw IdentityError(.invalid, "a Unix user is a proof only on the authority's socket: give its unix:path")
        case .serviceAccount where !isLocal && !hasBundle:
            throw IdentityError(
                .invalid, "a service account needs a bundle file to know the authority by: `apus mesh roots --pem`")
        case .serviceAccount(let path): _ = try PrivateFile(path).text()
        case .joinToken, .unixUser, .savedCertificate: break
        }
    }

    /// Identifies the proof without revealing it; nil if a certificate from any earlier proof may be used.
    var origin: String? {
        switch settings.proof {
        case .joinToken: token.map { "token \(Secrets.digest($0.secret))" }
        case .unixUser: "user \(geteuid())"
        case .serviceAccount(let path): "service account \(path)"
        case .savedCertificate: nil
        }
    }

    /// - Throws: `IdentityError`, with `.refused` if an authority rejected the request and no other granted it.
    func issue(_ signingRequest: Data, held: HeldIdentity?) async throws -> AuthorityProtocol.Grant {
        var request = AuthorityProtocol.Request(signingRequest: signingRequest)
        // A Unix user never renews by certificate, so that removing the user's rule stops the renewals.
        if settings.proof != .unixUser { request.renewal = try held?.renewal(for: signingRequest) }
        if held == nil { request.joinSecret = token?.secret }
        if case .serviceAccount(let path) = settings.proof {
            request.serviceAccountToken = try PrivateFile(path).text()
        }
        var failures: [IdentityError] = []
        for endpoint in endpoints.shuffled() {
            do {
                return try await issue(request, at: endpoint, held: held)
            } catch {
                try Task.checkCancellation()
                failures.append(await explain(error, at: endpoint))
            }
        }
        throw failures.first { $0.code == .refused }
            ?? IdentityError(.unavailable, failures.map(\.description).joined(separator: "; "))
    }

    /// - Parameter offset: the workload's clock minus the authority's, in seconds.
    /// - Returns: a warning, or nil if the offset is harmless.
    static func warning(clockOffset offset: Int64, tolerance: Duration) -> String? {
        // Allow for the response time, and for both clocks being read in whole seconds.
        guard Duration.seconds(abs(offset)) > tolerance + timeout else { return nil }
        return "this machine's clock is \(Duration.seconds(offset).roughly) \(offset > 0 ? "ahead of" : "behind") "
            + "the authority's, and certificates allow for \(tolerance.roughly): set the clocks, with NTP for example"
    }

    private func issue(_ request: AuthorityProtocol.Request, at endpoint: GRPCEndpoint, held: HeldIdentity?)
        async throws
        -> AuthorityProtocol.Grant
    {
        var roots = held?.grant.roots ?? []
        // The bundle file may still list a dropped root, so use it only if the held roots are missing or stale.
        if held.map({ settings.clock.seconds - $0.receivedAt > $0.grant.lifeSeconds }) ?? true { roots += try bundle() }
        if held == nil, let token {
            roots += try await unverifiedBundle(at: endpoint).roots.filter { root in
                (try? Certificate(der: root))?.pin.map(token.pins.contains) ?? false
            }
            guard !roots.isEmpty else {
                throw IdentityError(
                    .refused,
                    "the authority at \(endpoint) does not have the root that the join token names: the token is of another "
                        + "trust domain, or older than the root; make a new one with `apus mesh token`")
            }
        }
        return try await call("Issue", AuthorityProtocol.encode(request), at: endpoint, trusting: roots)
    }

    private func explain(_ error: any Error, at endpoint: GRPCEndpoint) async -> IdentityError {
        if let error = error as? IdentityError { return error }
        if let error = error as? GRPCError, error.reach == .answered {
            return error.code == .permissionDenied
                ? IdentityError(.refused, error.message)
                : IdentityError(.unavailable, "the authority at \(endpoint) responded: \(error.message)")
        }
        // The response of an unverified server is used only for a hint in the message.
        guard (error as? GRPCError)?.reach == .notSent, let bundle = try? await unverifiedBundle(at: endpoint),
            (0...Int64(UInt32.max)).contains(bundle.now)
        else {
            return IdentityError(
                .unavailable, "the authority at \(endpoint) does not respond: start `apus mesh authority` there",
                cause: error)
        }
        let hint =
            Self.warning(clockOffset: settings.clock.seconds - bundle.now, tolerance: Trust.maxClockError)
            ?? "if it is of this trust domain, give the workload a new join token or the output of `apus mesh roots --pem`"
        return IdentityError(.unavailable, "the authority at \(endpoint) cannot be verified: \(hint)")
    }

    private func bundle() throws(IdentityError) -> [Data] {
        guard let path = settings.bundleFile else { return [] }
        guard let data = try PrivateFile(path).read() else {
            throw IdentityError(.invalid, "there is no file '\(path)'")
        }
        guard let roots = try? PEMFile(Array(data), path: path).certificates().map({ Data(try $0.toDERBytes()) })
        else {
            throw IdentityError(.invalid, "'\(path)' has no certificates in PEM: write `apus mesh roots --pem` into it")
        }
        return roots
    }

    private func unverifiedBundle(at endpoint: GRPCEndpoint) async throws -> AuthorityProtocol.Bundle {
        try await call("Bundle", ByteBuffer(), at: endpoint, trusting: nil)
    }

    /// - Parameter roots: the trusted roots; nil skips verification. A Unix socket is trusted because of its path.
    private func call<Reply: Decodable & Sendable>(
        _ method: String, _ message: ByteBuffer, at endpoint: GRPCEndpoint, trusting roots: [Data]?
    ) async throws -> Reply {
        var connection = GRPCClientSettings()
        (connection.authority, connection.maxReceiveBytes) = (
            AuthorityProtocol.serverName, AuthorityProtocol.maxMessageBytes
        )
        if case .host = endpoint {
            var tls = ClientTLS.standard()
            tls.minimumTLSVersion = .tlsv13
            tls.certificateVerification = roots == nil ? .none : .fullVerification
            tls.trustRoots = .certificates(
                try Set(roots ?? []).map { try NIOSSLCertificate(bytes: Array($0), format: .der) })
            connection.tls = tls
        }
        let (path, options) = ("\(AuthorityProtocol.service)/\(method)", GRPCCallOptions(timeout: Self.timeout))
        let client = try GRPCClient([endpoint], settings: connection)
        do {
            let reply: Reply = try AuthorityProtocol.decode(await client.unary(raw: path, message, options: options))
            await client.stop()
            return reply
        } catch {
            await client.stop()
            throw error
        }
    }
}
