import Foundation

/// The roots of a trust domain, and the intermediate that signs. Keys and certificates are opaque here.
struct Trust: Codable, Hashable, Sendable {
    struct Signer: Codable, Hashable, Sendable {
        var certificate: Data
        /// See `AuthorityKey`.
        var sealedKey: Data
    }

    /// The most that a clock may be off.
    static let maxClockError = Duration.seconds(600)

    let domain: String
    /// Of a workload's certificate.
    let lifeSeconds: Int64
    /// The oldest first; two during a rollover.
    private(set) var roots: [Data]
    private(set) var signer: Signer
    /// Below the new root, until workloads have that.
    private(set) var next: Signer?

    init(domain: String, lifeSeconds: Int64, root: Data, signer: Signer) {
        (self.domain, self.lifeSeconds, roots, self.signer) = (domain, lifeSeconds, [root], signer)
    }

    var life: Duration { .seconds(lifeSeconds) }
    var phase: RolloverPhase { roots.count == 1 ? .steady : next == nil ? .retiring : .publishing }

    /// Less for short lives: a certificate that is due for renewal must still look valid where the two clocks are off in
    /// opposite directions.
    static func clockTolerance(life: Duration) -> Duration { min(maxClockError, life / 6) }

    /// How long an authority signs by what it last read from the store.
    var staleLimit: Duration { life }

    /// After this long in a phase no certificate of the phase before is valid by any clock. Every certificate comes with the
    /// roots, so every workload that can still talk then has those of this phase.
    var phaseDuration: Duration { staleLimit + life + Self.clockTolerance(life: life) * 2 + .seconds(1) }

    /// When a certificate that is signed at `now` is valid, in seconds since 1970. It begins early enough for a signer whose clock
    /// is fast and a peer whose clock is slow.
    func validity(at now: Int64) -> ClosedRange<Int64> {
        (now - 2 * Self.maxClockError.components.seconds - 60)...(now + lifeSeconds)
    }

    /// Peers need not know: a workload shows its intermediate with its certificate.
    mutating func replace(signer: Signer) throws(IdentityError) {
        try requireSteady()
        self.signer = signer
    }

    mutating func publish(root: Data, signer: Signer) throws(IdentityError) {
        try requireSteady()
        roots.append(root)
        next = signer
    }

    /// To the next phase.
    mutating func advance() {
        if let next {
            (signer, self.next) = (next, nil)
        } else {
            roots = roots.suffix(1)
        }
    }

    func requireSteady() throws(IdentityError) {
        guard phase == .steady else {
            throw IdentityError(
                .conflict, "the root is being rolled over; wait until `apus mesh roots` shows that it has ended")
        }
    }
}

/// How far the rollover of a root has come. Authorities move it on.
public enum RolloverPhase: String, Sendable {
    /// One root. To `publishing` by `TrustDomain.rotateRoot`.
    case steady
    /// Workloads get both roots; the old one signs. To `retiring` when all have both.
    case publishing
    /// The new root signs. To `steady` when the old one's certificates have expired.
    case retiring
}
