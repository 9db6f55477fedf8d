public import ApusCoordination
import ApusKV
public import ApusPrimitives
public import ServiceLifecycle

/// Sessions that have ended before their access tokens expire.
///
/// Each is a key in the coordination store, with a lease for the tokens' remaining lifetime. Every token check reads that
/// key, so a logout applies to every service as soon as it returns. While the store is
/// unavailable, the set last seen through the watch decides, so a logout is missed until the store
/// responds again. A session that this object knows stays ended until its tokens expire, even if the store loses its key.
public final class Revocations: Service, Sendable {
    /// The value of a key, before the seconds of its lease, which may be missing.
    private static let valuePrefix: String = "revoked "
    /// The longest time that a check waits for the store.
    private static let readTimeout: Duration = Duration.milliseconds(500)
    /// Whether checks use the watched set, as those of open streams do, so that they cost no query for each client.
    @TaskLocal static var trustsWatch: Bool = false

    /// The store is unavailable, and has never been read.
    public struct UnavailableError: Error {
        /// The error of the store.
        public let cause: any Error
    }

    private let sessions: Locked<RevokedSessions> = Locked(RevokedSessions())
    private let store: any CoordinationStore
    /// Whether a check never waits, so that it needs no deadline.
    private let isStoreInMemory: Bool
    private let prefix: Bytes
    private let time: TimeSource
    private let logger: Logger

    /// Creates the view of the revocations under one prefix.
    ///
    /// - Parameter prefix: precedes the ID of a session in its key, such as `tickets/revoked/`.
    public init(store: any CoordinationStore, prefix: Bytes, time: TimeSource = .continuous, logger: Logger) {
        self.store = store
        self.prefix = prefix
        isStoreInMemory = store is EmbeddedStore
        self.time = time
        self.logger = logger
    }

    /// Returns whether a session has ended.
    ///
    /// - Throws: `UnavailableError`, `CancellationError`.
    public func contains(sessionID: String) async throws -> Bool {
        try await contains(sessionID: sessionID, readsStore: true)
    }

    /// - Parameter readsStore: with false, the watched set decides once it is complete, so a logout applies a moment later.
    func contains(sessionID: String, readsStore: Bool) async throws -> Bool {
        // The memory covers for a store that has lost data.
        let (isKnown, isComplete) = sessions.withLock { ($0.contains(sessionID), $0.isComplete) }
        if isKnown || (isComplete && (!readsStore || Self.trustsWatch)) { return isKnown }
        do {
            guard try await read(sessionID) else { return false }
            remember(sessionID)
            return true
        } catch {
            try Task.checkCancellation()
            if remembers(sessionID) { return true }
            guard sessions.withLock({ $0.isComplete }) else { throw UnavailableError(cause: error) }
            return false
        }
    }

    @inline(__always)
    private func read(_ sessionID: String) async throws -> Bool {
        if isStoreInMemory { return try await Self.isPublished(sessionID, in: store, prefix: prefix) }
        return try await Deadline.within(Self.readTimeout, on: time) {
            try await Self.isPublished(sessionID, in: store, prefix: prefix)
        }
    }

    /// Adds a session that has ended, without waiting for the watch to report it.
    func remember(_ sessionID: String) {
        let now: MonotonicTime = time.now()
        sessions.withLock { $0.insert(sessionID, seconds: nil, isPublished: false, at: now) }
    }

    /// Whether the session is in the set that decides while the store is unavailable.
    package func remembers(_ sessionID: String) -> Bool { sessions.withLock { $0.contains(sessionID) } }

    /// Ends a session. Once this returns, every service rejects the access tokens of the session.
    ///
    /// - Parameter seconds: the remaining lifetime of its last token.
    /// - Throws: the error of the store.
    static func publish(sessionID: String, seconds: Int64, to store: any CoordinationStore, prefix: Bytes)
        async throws
    {
        let lease = try await store.grantLease(ttlSeconds: max(1, seconds))
        try await store.put(prefix + Bytes(sessionID), Bytes(valuePrefix + String(seconds)), lease: lease.id)
    }

    /// Reads from the store whether a session has ended.
    ///
    /// - Throws: the error of the store.
    static func isPublished(_ sessionID: String, in store: any CoordinationStore, prefix: Bytes) async throws
        -> Bool
    {
        try await store.get(prefix + Bytes(sessionID)) != nil
    }

    /// Keeps the remembered set up to date until the task is cancelled.
    public func run() async throws {
        await cancelWhenGracefulShutdown { [self] in
            try? await PrefixFollower(store: store, prefix: prefix, time: time).run { update in
                switch update {
                case .listed(let entries, _, _): replace(with: entries)
                case .changed(let events, _): apply(events)
                case .away(let error):
                    logger.debug("cannot watch the revoked sessions", metadata: ["error": "\(error)"])
                }
            }
        }
    }

    /// Returns whether a key of the store is a revocation, under any prefix.
    static func isEntry(_ entry: KeyValue) -> Bool { (entry.value + " ").hasPrefix(Bytes(valuePrefix)) }

    /// Returns the time to live that suffices for all revocations that move to another store.
    static func leaseSeconds(for contents: StoreContents) -> Int64 {
        let longest: Int64 = contents.entries.values.filter(isEntry).compactMap(seconds).max() ?? 0
        return min(max(longest, RevokedSessions.standardSeconds), RevokedSessions.maxSeconds)
    }

    static func session(of key: Bytes, prefix: Bytes) -> String {
        String(decoding: key.array.dropFirst(prefix.count), as: UTF8.self)
    }

    private func replace(with entries: [KeyValue]) {
        let listed: [(id: String, seconds: Int64?)] = entries.map(revocation)
        let now: MonotonicTime = time.now()
        sessions.withLock { $0.replace(with: listed, at: now) }
    }

    private func apply(_ events: [ApusKV.Event]) {
        let now: MonotonicTime = time.now()
        sessions.withLock { sessions in
            for event in events {
                let (id, seconds) = revocation(in: event.kv)
                switch event.kind {
                case .put: sessions.insert(id, seconds: seconds, isPublished: true, at: now)
                case .delete: sessions.unpublish(id, at: now)
                }
            }
        }
    }

    private func revocation(in entry: KeyValue) -> (id: String, seconds: Int64?) {
        (Self.session(of: entry.key, prefix: prefix), Self.seconds(of: entry))
    }

    private static func seconds(of entry: KeyValue) -> Int64? {
        Int64(String(decoding: entry.value.array.dropFirst(valuePrefix.utf8.count), as: UTF8.self))
    }
}
