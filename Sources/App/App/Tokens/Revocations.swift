public import ApusCoordination
import ApusKV
public import ApusPrimitives
public import ServiceLifecycle

/// Sessions that have ended before their access tokens expire.
///
/// Each is a key in the coordination store, with a lease for the tokens' remaining lifetime. Every token check reads that
/// key, or a shared cache of it, so a logout applies to every service as soon as it returns. While the store is
/// unavailable, the set last seen through the watch decides: tokens live for minutes, which bounds how long a missed logout
/// matters.
public final class Revocations: Service, Sendable {
    /// Sessions kept in memory for when the store is unavailable; with more, every token is rejected during that time.
    private static let maxRemembered: Int = 200_000
    /// The longest time that a check waits for the store.
    private static let readTimeout: Duration = Duration.milliseconds(500)

    /// The store is unavailable, and has never been read.
    public struct UnavailableError: Error {
        /// The error of the store or the cache.
        public let cause: any Error
    }

    private struct State {
        var sessions: Set<String> = []
        var isComplete: Bool = false
    }

    private let state: Locked<State> = Locked(State())
    private let store: any CoordinationStore
    /// Whether a check never waits, so that it needs no deadline.
    private let isStoreInMemory: Bool
    private let readsStore: Bool
    private let prefix: Bytes
    private let cache: (@Sendable (String) async throws -> Bool?)?
    private let time: TimeSource
    private let logger: Logger

    /// - Parameters:
    ///   - prefix: precedes the ID of a session in its key, such as `tickets/revoked/`.
    ///   - cache: returns a cached result of `isPublished` for a session. The publisher must invalidate it.
    ///   - readsStore: with false, checks use the watched set instead of a remote store, so a logout applies a moment later.
    public init(
        store: any CoordinationStore, prefix: Bytes, cache: (@Sendable (String) async throws -> Bool?)? = nil,
        readsStore: Bool = true, time: TimeSource = .continuous, logger: Logger
    ) {
        self.store = store
        self.prefix = prefix
        isStoreInMemory = cache == nil && store is EmbeddedStore
        self.readsStore = readsStore || store is EmbeddedStore
        self.cache = cache
        self.time = time
        self.logger = logger
    }

    /// Returns whether a session has ended.
    ///
    /// - Throws: `UnavailableError`, `CancellationError`.
    public func contains(sessionID: String) async throws -> Bool {
        if !readsStore, let remembered = watched(sessionID) { return remembered }
        // The watch covers for a cache that has missed an invalidation.
        if cache != nil, remembers(sessionID) { return true }
        do {
            if isStoreInMemory { return try await Self.isPublished(sessionID, in: store, prefix: prefix) }
            return try await Deadline.within(Self.readTimeout, on: time) {
                if let cache { return try await cache(sessionID) == true }
                return try await Self.isPublished(sessionID, in: store, prefix: prefix)
            }
        } catch {
            try Task.checkCancellation()
            guard let remembered = watched(sessionID) else { throw UnavailableError(cause: error) }
            return remembered
        }
    }

    /// Returns nil unless the watched set is complete.
    private func watched(_ sessionID: String) -> Bool? {
        state.withLock { $0.isComplete ? $0.sessions.contains(sessionID) : nil }
    }

    /// Whether the session is in the set that decides while the store is unavailable.
    package func remembers(_ sessionID: String) -> Bool {
        state.withLock { $0.sessions.contains(sessionID) }
    }

    /// Ends a session. Once this returns, every service rejects the access tokens of the session.
    ///
    /// - Parameter seconds: the remaining lifetime of its last token.
    /// - Throws: the error of the store.
    public static func publish(sessionID: String, seconds: Int64, to store: any CoordinationStore, prefix: Bytes)
        async throws
    {
        let lease = try await store.grantLease(ttlSeconds: max(1, seconds))
        try await store.put(prefix + Bytes(sessionID), Bytes("revoked"), lease: lease.id)
    }

    /// Reads from the store whether a session has ended.
    ///
    /// - Throws: the error of the store.
    public static func isPublished(_ sessionID: String, in store: any CoordinationStore, prefix: Bytes) async throws
        -> Bool
    {
        try await store.get(prefix + Bytes(sessionID)) != nil
    }

    /// Keeps the remembered set up to date until the task is cancelled.
    public func run() async throws {
        await cancelWhenGracefulShutdown { [self] in
            try? await PrefixFollower(store: store, prefix: prefix, time: time).run { update in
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
        let listed = entries.map { session(of: $0.key) }
        // A store that went back has lost data; the sessions that it has forgotten stay revoked here.
        state.withLock { state in
            state.sessions = lostHistory ? state.sessions.union(listed) : Set(listed)
            state.isComplete = state.sessions.count <= Self.maxRemembered
        }
    }

    private func apply(_ events: [ApusKV.Event]) {
        state.withLock { state in
            for event in events {
                let sessionID = session(of: event.kv.key)
                switch event.kind {
                case .put where state.sessions.count < Self.maxRemembered: state.sessions.insert(sessionID)
                case .put: state.isComplete = false
                case .delete: state.sessions.remove(sessionID)
                }
            }
        }
    }

    private func session(of key: Bytes) -> String {
        String(decoding: key.array.dropFirst(prefix.count), as: UTF8.self)
    }
}
