public import ApusPrimitives
public import ApusResilience
import Foundation

/// The `CacheStore` of one process, in memory.
public final class EmbeddedCacheStore: CacheStore {
    private struct Watcher {
        let id: Int
        let cache: String
        let changed: @Sendable (CacheChange) -> Void
    }

    private struct State {
        var values: ExpiringTable<Bytes>
        var buckets: ExpiringTable<(permits: Double, at: MonotonicTime)>
        var claims: ExpiringTable<String>
        var lastToken: Int64
        var watchers: [Watcher] = []
        var lastWatcher = 0
    }

    private let time: TimeSource
    private let state: Locked<State>
    /// Changed only under the lock of `state`, so that an entry and its claim change together.
    private let entries: LocalCache<ExactKey, (entry: SharedEntry, stored: MonotonicTime)>

    /// - Parameters:
    ///   - maxCacheBytes: for the entries of all caches, which are evicted.
    ///   - maxKeys: for locks and revoked tokens together, and as many for rate limits; none is evicted.
    public init(maxCacheBytes: Int = 64 << 20, maxKeys: Int = 1_000_000, time: TimeSource = .continuous) {
        self.time = time
        entries = LocalCache(maxWeight: maxCacheBytes, time: time)
        state = Locked(
            State(
                values: ExpiringTable(maxCount: maxKeys), buckets: ExpiringTable(maxCount: maxKeys),
                claims: ExpiringTable(maxCount: maxKeys), lastToken: Int64(Date.now.timeIntervalSince1970 * 1e6)))
    }

    public func get(_ key: String) -> Bytes? {
        change { $0.values.value(of: key, at: $1) }
    }

    public func set(_ key: String, to value: Bytes, ttl: Duration, onlyIfPresent: Bool) throws -> Bool {
        try change { state, now in
            guard !onlyIfPresent || state.values.value(of: key, at: now) != nil else { return false }
            try state.values.set(key, to: value, ttl: ttl, at: now)
            return true
        }
    }

    public func extend(_ key: String, ttl: Duration, ifEqualTo expected: Bytes?) throws -> Bool {
        try change { state, now in
            guard let value = state.values.value(of: key, at: now), value == expected ?? value else { return false }
            try state.values.set(key, to: value, ttl: ttl, at: now)
            return true
        }
    }

    public func delete(_ key: String, ifEqualTo expected: Bytes?) -> Bool {
        change { state, now in
            guard let value = state.values.value(of: key, at: now), value == expected ?? value else { return false }
            state.values.remove(key)
            return true
        }
    }

    public func lock(_ key: String, for owner: Bytes, ttl: Duration) throws -> LockAnswer {
        try change { state, now in
            if let holder = state.values.value(of: key, at: now), holder != owner { return .held(by: holder) }
            try state.values.set(key, to: owner, ttl: ttl, at: now)
            state.lastToken += 1
            return .granted(token: state.lastToken)
        }
    }

    public func reserve(_ permits: Int, of key: String, limit: RateLimiter.Configuration, maxWait: Duration) throws
        -> Duration
    {
        let (burst, interval) = (Double(limit.effectiveBurst), limit.per.seconds / Double(limit.permits))
        return try change { state, now in
            let bucket = state.buckets.value(of: key, at: now) ?? (permits: burst, at: now)
            let left = min(burst, bucket.permits + (now - bucket.at).seconds / interval) - Double(permits)
            let wait = Duration.microseconds(Int64(min(max(0, -left) * interval * 1e6, 1e18).rounded()))
            if wait <= maxWait {
                try state.buckets.set(key, to: (left, now), ttl: .seconds((burst - left) * interval), at: now)
            }
            return wait
        }
    }

    public func lookUp(_ claim: CacheClaim, unlessFreshFor freshness: Duration?) -> CacheLookup {
        let key = Self.key(claim.key, in: claim.cache)
        return change { state, now in
            let found = entries[ExactKey(key)]
            var entry = found?.entry
            if let found { entry?.freshFor -= now - found.stored }
            if let entry, let freshness, entry.freshFor > freshness {
                return CacheLookup(entry: entry, claim: .needless)
            }
            guard state.claims.value(of: key, at: now) ?? claim.token == claim.token else {
                return CacheLookup(entry: entry, claim: .taken)
            }
            let isStored = (try? state.claims.set(key, to: claim.token, ttl: claim.ttl, at: now)) != nil
            return CacheLookup(entry: entry, claim: isStored ? .granted : .impossible)
        }
    }

    public func update(_ claim: CacheClaim, _ action: CacheClaim.Action) throws -> Bool {
        let key = Self.key(claim.key, in: claim.cache)
        return try change { state, now in
            guard state.claims.value(of: key, at: now) == claim.token else { return false }
            state.claims.remove(key)
            switch action {
            case .extend: try state.claims.set(key, to: claim.token, ttl: claim.ttl, at: now)
            case .release: break
            case .fill(let entry):
                let overhead = 200
                entries.set(
                    (entry, now), for: ExactKey(key), weight: key.utf8.count + entry.json.count + overhead,
                    ttl: entry.freshFor + entry.staleFor)
            }
            return true
        }
    }

    public func invalidate(_ keys: [String]?, in cache: String) {
        let watchers = change { state, _ in
            for key in keys ?? [] {
                state.claims.remove(Self.key(key, in: cache))
                entries.remove(ExactKey(Self.key(key, in: cache)))
            }
            if keys == nil {
                let prefix = Self.key("", in: cache)
                state.claims.removeAll(withPrefix: prefix)
                for (key, _) in entries.contents where key.text.utf8.starts(with: prefix.utf8) { entries.remove(key) }
            }
            return state.watchers.filter { $0.cache == cache }
        }
        for watcher in watchers {
            for change in keys?.map(CacheChange.key) ?? [.all] { watcher.changed(change) }
        }
    }

    public func watch(_ cache: String, _ changed: @escaping @Sendable (CacheChange) -> Void) async throws {
        let id = change { state, _ in
            state.lastWatcher += 1
            state.watchers.append(Watcher(id: state.lastWatcher, cache: cache, changed: changed))
            return state.lastWatcher
        }
        defer { change { state, _ in state.watchers.removeAll { $0.id == id } } }
        changed(.began)
        try await Signal<Void>().value
    }

    private static func key(_ key: String, in cache: String) -> String { "\(cache.utf8.count):\(cache)\(key)" }

    private func change<Value>(_ body: (inout State, MonotonicTime) throws -> Value) rethrows -> Value {
        try state.withLock { try body(&$0, time.now()) }
    }
}
