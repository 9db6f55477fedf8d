public import ApusResilience
public import ApusSecurity

/// Where an authority has its key and listens, and which proofs it takes.
public struct AuthoritySettings: Sendable {
    /// Asks Kubernetes whose token this is: nil when it is nobody's. It throws when that cannot be found out now.
    public typealias ServiceAccountReview =
        @Sendable (_ token: String) async throws -> (namespace: String, account: String)?

    public static let defaultPort = 15012

    /// With `authority.key`.
    public var folder: String
    /// Creates the trust domain when the store has none, with the root's key in `folder`; nil: that is an error.
    public var creating: TrustSettings?
    /// Where to serve over TLS; port 0 lets the system choose. Nil: nowhere.
    public var listen: (host: String, port: Int)?
    /// The path of a Unix socket, on which a process is known by its user. Nil: none.
    public var socket: String?
    /// Nil: tokens of service accounts are refused.
    public var serviceAccounts: ServiceAccountReview?
    /// How long after its end a certificate still proves its workload to the authority, so that workloads come back by themselves
    /// after an outage. Peers never accept it.
    public var renewalGrace = Duration.seconds(86_400)
    public var clock = WallClock.system
    public var time = TimeSource.continuous

    public init(folder: String) {
        self.folder = folder
    }
}
