import ApusCache
import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusResilience
import Logging
import ServiceLifecycle

/// Sessions that have ended before their access tokens expire.
///
/// Each is a key in the coordination store, with a lease for the tokens' remaining lifetime. Every token check reads that
/// key, or a shared cache of it, so a logout applies to every service as soon as it is answered. While the store is
/// unavailable, the set last seen through the watch decides: tokens live for minutes, which bounds how long a missed logout
/// matters.
final class Revocations: Service, Sendable {
    /// Sessions kept in memory for when the store is unavailable; with more, every token is rejected during that time.
    static let maxRemembered = 200_000
    static let keyPrefix: Bytes = "shop/revoked/"
    /// How long a check waits for the store.
    static let readTimeout = Duration.milliseconds(500)

    /// The store is unavailable, and has never been read.
    struct Unavailable: Error {
        let cause: any Error
    }

    private struct State {
        var sessions: Set<String> = []
        var isComplete = false
    }

    private let state = Locked(State())
    private let store: any CoordinationStore
    /// Whether a check never waits, so that it needs no deadline.
    private let isStoreInMemory: Bool
    private let cache: Cache<Bool>?
    private let time: TimeSource
    private let logger: Logger

    init(store: any CoordinationStore, cache: Cache<Bool>? = nil, time: TimeSource = .continuous, logger: Logger) {
        self.store = store
        isStoreInMemory = cache == nil && store is EmbeddedStore
        self.cache = cache
        self.time = time
        self.logger = logger
    }

    /// - Throws: `Unavailable`, `CancellationError`.
    func contains(sessionID: String) async throws -> Bool {
        // The watch covers for a cache that has missed an invalidation.
        if cache != nil, remembers(sessionID) { return true }
        do {
            if isStoreInMemory { return try await Self.isPublished(sessionID, in: store) }
            return try await Deadline.within(Self.readTimeout, on: time) {
                if let cache { return try await cache.value(for: sessionID) == true }
                return try await Self.isPublished(sessionID, in: store)
            }
        } catch {
            try Task.checkCancellation()
            let remembered = state.withLock { $0.isComplete ? $0.sessions.contains(sessionID) : nil }
            guard let remembered else { throw Unavailable(cause: error) }
            return remembered
        }
    }

    /// Whether the session is in the set that decides while the store is unavailable.
    func remembers(_ sessionID: String) -> Bool {
        state.withLock { $0.sessions.contains(sessionID) }
    }

    /// Once this returns, every service rejects the access tokens of the session.
    ///
    /// - Parameter seconds: how long the last of them would live.
    static func publish(sessionID: String, seconds: Int64, to store: any CoordinationStore) async throws {
        let lease = try await store.grantLease(ttlSeconds: max(1, seconds))
        try await store.put(key(sessionID), Bytes("revoked"), lease: lease.id)
    }

    static func isPublished(_ sessionID: String, in store: any CoordinationStore) async throws -> Bool {
        try await store.get(key(sessionID)) != nil
    }

    static func key(_ sessionID: String) -> Bytes {
        keyPrefix + Bytes(sessionID)
    }

    /// Keeps the remembered set up to date until the task is cancelled.
    func run() async throws {
        await cancelWhenGracefulShutdown { [self] in
            try? await PrefixFollower(store: store, prefix: Self.keyPrefix, time: time).run { update in
                switch update {
                case .listed(let entries, _, let lostHistory): replace(with: entries, lostHistory: lostHistory)
                case .changed(let events, _): apply(events)
                case .away(let error):
                    logger.debug("cannot watch the revoked sessions", metadata: ["error": "\(error)"])
                }
            }
        }
    }

    private func replace(with entries: [KeyValue], lostHistory: Bool) {
        let listed = entries.map { Self.sessionID($0.key) }
        // A store that went back has lost data; what it has forgotten stays refused here.
        state.withLock { state in
            state.sessions = lostHistory ? state.sessions.union(listed) : Set(listed)
            state.isComplete = state.sessions.count <= Self.maxRemembered
        }
    }

    private func apply(_ events: [Event]) {
        state.withLock { state in
            for event in events {
                let sessionID = Self.sessionID(event.kv.key)
                switch event.kind {
                case .put where state.sessions.count < Self.maxRemembered: state.sessions.insert(sessionID)
                case .put: state.isComplete = false
                case .delete: state.sessions.remove(sessionID)
                }
            }
        }
    }

    private static func sessionID(_ key: Bytes) -> String {
        String(decoding: key.array.dropFirst(keyPrefix.count), as: UTF8.self)
    }
}
