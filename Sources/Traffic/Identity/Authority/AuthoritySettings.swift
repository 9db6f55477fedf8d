public import ApusResilience
public import ApusSecurity

/// The key directory, listeners and accepted proofs of a `MeshAuthority`.
public struct AuthoritySettings: Sendable {
    /// Asks Kubernetes for the service account of a token. Returns nil for an invalid token, and throws on failure.
    package typealias ServiceAccountReview =
        @Sendable (_ token: String) async throws -> (namespace: String, account: String)?

    package static let defaultPort = 15012

    /// The directory that contains `authority.key`.
    public var folder: String
    /// The settings for creating a missing trust domain, with its root key in `folder`. With nil, `run` throws instead.
    public var creating: TrustSettings?
    /// The address of the TLS listener, or nil for none. Port 0 lets the system choose.
    public var listen: (host: String, port: Int)?
    /// The path of a Unix socket on which callers are identified by their Unix user, or nil for none.
    public var socket: String?
    /// The reviewer of service account tokens. If nil, such tokens are rejected.
    package var serviceAccounts: ServiceAccountReview?
    /// How long an expired certificate is still accepted for renewal, so that workloads recover on their own after an
    /// outage. Peers never accept it.
    public var renewalGrace = Duration.seconds(86_400)
    public var clock = WallClock.system
    public var time = TimeSource.continuous

    public init(folder: String) {
        self.folder = folder
    }
}
