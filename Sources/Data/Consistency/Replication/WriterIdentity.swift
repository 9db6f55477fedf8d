import ApusCRDT
import ApusPrimitives
import ApusResilience

/// The replica ID under which this process writes. It is never read from the database, so a restore cannot revive one.
///
/// An ID begins with its creation time in seconds and is used for a day, so every site knows when it has retired.
struct WriterIdentity: Sendable {
    /// An ID, and the number of its last change that is known to be committed.
    struct Claim: Sendable {
        let id: Int64
        var committed: Int64 = 0
        let born: MonotonicTime

        var replica: ReplicaID { ReplicaID(rawValue: UInt64(id)) }
    }

    static let lifeSeconds: Int64 = 86_400
    private static let randomBits: Int64 = 30

    private let current = Locked<Claim?>(nil)
    let time: TimeSource
    let milliseconds: @Sendable () -> Int64

    static func birthSeconds(of replica: ReplicaID) -> Int64 { Int64(replica.rawValue >> randomBits) }

    /// Call this before the transaction begins, so that its snapshot includes `committed`.
    func claim() -> Claim {
        let (now, seconds) = (time.now(), min(max(0, milliseconds() / 1000), Int64.max >> Self.randomBits))
        return current.withLock { current in
            if let claim = current, now - claim.born < .seconds(Self.lifeSeconds),
                abs(seconds - Self.birthSeconds(of: claim.replica)) < Self.lifeSeconds
            {
                return claim
            }
            let claim = Claim(id: seconds << Self.randomBits | .random(in: 1..<1 << Self.randomBits), born: now)
            current = claim
            return claim
        }
    }

    func committed(_ number: Int64, by claim: Claim) {
        current.withLock { current in
            guard let known = current, known.id == claim.id else { return }
            current?.committed = max(known.committed, number)
        }
    }

    func abandon(_ claim: Claim) {
        current.withLock { if $0?.id == claim.id { $0 = nil } }
    }
}
