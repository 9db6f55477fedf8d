import ApusPrimitives
import ApusSecurity

/// The ended sessions that a verifier knows. Each stays while the store has it, and until its tokens have expired.
///
/// A session never begins again, so a key that disappears early means that the store has lost it.
struct RevokedSessions {
    private struct Entry {
        var isPublished: Bool
        var expiry: MonotonicTime
    }

    /// With more sessions, the set is incomplete, and every token is rejected while the store is unavailable.
    static let maxCount: Int = 200_000
    /// The longest time for which a revocation matters.
    static let maxSeconds: Int64 = TokenLifetimes.maxAccessSeconds + SessionIssuer.clockMarginSeconds
    /// The lifetime of a revocation whose own is not known. The watch corrects it for a longer one.
    static let standardSeconds: Int64 = TokenLifetimes.maxOAuthAccessSeconds + SessionIssuer.clockMarginSeconds
    private static let sweepInterval: Duration = .seconds(10)

    private var entries: [String: Entry] = [:]
    private var nextSweep: MonotonicTime = .zero
    /// Whether it has all sessions that the store had when it last responded.
    private(set) var isComplete: Bool = false

    func contains(_ id: String) -> Bool { entries[id] != nil }

    /// Records the store's whole list, with the lifetime of each revocation if that is known.
    mutating func replace(with listed: [(id: String, seconds: Int64?)], at now: MonotonicTime) {
        entries = entries.filter { $0.value.expiry > now }.mapValues { Entry(isPublished: false, expiry: $0.expiry) }
        isComplete = true
        for (id, seconds) in listed { insert(id, seconds: seconds, isPublished: true, at: now) }
    }

    /// - Parameters:
    ///   - seconds: the lifetime of the revocation; nil if it is not known.
    ///   - isPublished: whether the watch will report the end of its key.
    mutating func insert(_ id: String, seconds: Int64?, isPublished: Bool, at now: MonotonicTime) {
        sweep(at: now)
        let known: Entry? = entries[id]
        guard known != nil || entries.count < Self.maxCount else {
            isComplete = false
            return
        }
        let expiry: MonotonicTime = now + .seconds(max(0, min(seconds ?? Self.standardSeconds, Self.maxSeconds)))
        entries[id] = Entry(
            isPublished: isPublished || known?.isPublished == true, expiry: max(expiry, known?.expiry ?? now))
    }

    /// Records that the store has deleted the key of a session.
    mutating func unpublish(_ id: String, at now: MonotonicTime) {
        entries[id]?.isPublished = false
        sweep(at: now)
    }

    private mutating func sweep(at now: MonotonicTime) {
        guard now >= nextSweep else { return }
        nextSweep = now + Self.sweepInterval
        entries = entries.filter { $0.value.isPublished || $0.value.expiry > now }
    }
}
