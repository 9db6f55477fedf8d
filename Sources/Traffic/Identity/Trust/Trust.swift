import Foundation

/// The roots of a trust domain, and the intermediate that signs. Keys and certificates are opaque here.
struct Trust: Codable, Hashable, Sendable {
    struct Signer: Codable, Hashable, Sendable {
        var certificate: Data
        /// The private key, encrypted by `AuthorityKey`.
        var sealedKey: Data
    }

    static let maxClockError = Duration.seconds(600)

    let domain: String
    let lifeSeconds: Int64
    /// The root certificates, oldest first. There are two during a rollover.
    private(set) var roots: [Data]
    private(set) var signer: Signer
    /// The intermediate of the new root, held back until all workloads have that root.
    private(set) var next: Signer?

    init(domain: String, lifeSeconds: Int64, root: Data, signer: Signer) {
        (self.domain, self.lifeSeconds, roots, self.signer) = (domain, lifeSeconds, [root], signer)
    }

    var life: Duration { .seconds(lifeSeconds) }
    var phase: RolloverPhase { roots.count == 1 ? .steady : next == nil ? .retiring : .publishing }

    /// The tolerated clock error. It is smaller for short lifetimes, so that a certificate due for renewal still
    /// appears valid when two clocks are off in opposite directions.
    static func clockTolerance(life: Duration) -> Duration { min(maxClockError, life / 6) }

    /// How long an authority may keep signing after its last read of the store.
    var staleLimit: Duration { life }

    /// The time after which every certificate of the previous phase has expired on every clock. The roots are delivered
    /// with each certificate, so by then every workload with a valid one has the roots of this phase.
    var phaseDuration: Duration { staleLimit + life + Self.clockTolerance(life: life) * 2 + .seconds(1) }

    /// Returns the validity period of a certificate signed at `now`, in seconds since 1970. It is backdated to allow
    /// for a fast clock at the signer and a slow one at the peer.
    func validity(at now: Int64) -> ClosedRange<Int64> {
        (now - 2 * Self.maxClockError.components.seconds - 60)...(now + lifeSeconds)
    }

    /// Replaces the intermediate. This needs no rollover, because workloads send it along with their certificates.
    mutating func replace(signer: Signer) throws(IdentityError) {
        try requireSteady()
        self.signer = signer
    }

    mutating func publish(root: Data, signer: Signer) throws(IdentityError) {
        try requireSteady()
        roots.append(root)
        next = signer
    }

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

/// The phase of a root rollover. The authorities advance it.
package enum RolloverPhase: String, Sendable {
    /// There is one root. `TrustDomain.rotateRoot` moves to `publishing`.
    case steady
    /// Workloads receive both roots, and the old one signs. Moves to `retiring` when all workloads have both.
    case publishing
    /// The new root signs. Moves to `steady` when the old root's certificates have expired.
    case retiring
}
