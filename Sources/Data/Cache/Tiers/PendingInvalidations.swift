import ApusPrimitives
import DequeModule

/// The invalidations that the store has not confirmed. Until it has, its entries for them must not be read.
struct PendingInvalidations: Sendable {
    /// A confirmation this recent is void if the store becomes unavailable, as its primary may have been replaced.
    static let failoverWindow = Duration.seconds(15)

    private let maxCount: Int
    /// Each key with the number of its latest invalidation. The confirmation of an earlier one does not cover it.
    private var keys: [ExactKey: Int] = [:]
    private var all: Int?
    private var latest = 0
    /// Invalidations up to this number must be resent. Later ones are still on their first attempt.
    private var due = 0
    /// The recently confirmed invalidations. A nil key stands for all keys.
    private var confirmed: Deque<(key: String?, at: MonotonicTime)> = []

    init(maxCount: Int) { self.maxCount = maxCount }

    var count: Int { keys.count + (all == nil ? 0 : 1) }

    func contains(_ key: ExactKey) -> Bool { all != nil || keys[key] != nil }

    /// - Parameter added: nil for all.
    /// - Returns: the number with which to confirm it.
    mutating func add(_ added: [String]?) -> Int {
        latest += 1
        for key in added ?? [] { keys[ExactKey(key)] = latest }
        if keys.count > maxCount { due = latest }
        if added == nil || keys.count > maxCount { (all, keys) = (latest, [:]) }
        return latest
    }

    mutating func failed(_ number: Int) { due = max(due, number) }

    mutating func confirm(_ sent: [String]?, upTo number: Int, at now: MonotonicTime) {
        confirmed += sent?.map { ($0, now) } ?? [(nil, now)]
        while let oldest = confirmed.first, confirmed.count > maxCount / 2 || oldest.at + Self.failoverWindow < now {
            confirmed.removeFirst()
        }
        guard let sent else {
            if all ?? .max <= number { all = nil }
            keys = keys.filter { $0.value > number }
            return
        }
        for key in sent.map(ExactKey.init) where keys[key] ?? .max <= number { keys[key] = nil }
    }

    /// Makes the invalidations that were confirmed within `failoverWindow` pending again.
    mutating func storeBecameUnavailable(at now: MonotonicTime) {
        let doubted = exchange(&confirmed, with: []).filter { now <= $0.at + Self.failoverWindow }.map(\.key)
        if !doubted.isEmpty { failed(add(doubted.contains(nil) ? nil : doubted.compactMap { $0 })) }
    }

    /// Returns up to `limit` keys to resend, or nil keys for all, and the number with which to confirm them.
    func next(limit: Int) -> (keys: [String]?, number: Int)? {
        if let all, all <= due { return (nil, due) }
        let next = Array(keys.lazy.filter { $0.value <= due }.prefix(limit).map(\.key.text))
        return next.isEmpty ? nil : (next, due)
    }
}
