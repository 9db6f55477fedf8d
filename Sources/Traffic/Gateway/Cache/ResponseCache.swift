import ApusObservability
import ApusPrimitives

/// A shared cache in memory (RFC 9111), for responses that say how long they may be kept. Routes may share one.
public final class ResponseCache: Sendable {
    private struct State {
        var table: CacheTable
        /// Of bodies that are still arriving.
        var arrivingBytes = 0
        /// Writes, by a hash of their URL: a response that was under way during one is not stored.
        var writes = [Int](repeating: 0, count: ResponseCache.writeCounters)
    }

    @usableFromInline package static let defaultBytes = 64 << 20
    @usableFromInline package static let defaultEntryBytes = 256 << 10
    private static let writeCounters = 1024

    let maxEntryBytes: Int
    /// Seconds since 1970.
    let now: @Sendable () -> Int64
    private let maxBytes: Int
    private let state: Locked<State>

    /// - Parameters:
    ///   - maxBytes: of all that is stored, 64 MiB by default; bodies that are still arriving may take as much again.
    ///   - maxEntryBytes: a longer body is passed on and not stored; 256 KiB by default.
    public convenience init(maxBytes: Int = defaultBytes, maxEntryBytes: Int = defaultEntryBytes) {
        self.init(maxBytes: maxBytes, maxEntryBytes: maxEntryBytes) { HTTPDate.now.unixSeconds }
    }

    init(maxBytes: Int, maxEntryBytes: Int, now: @escaping @Sendable () -> Int64) {
        self.maxBytes = maxBytes
        self.maxEntryBytes = maxEntryBytes
        self.now = now
        state = Locked(State(table: CacheTable(maxBytes: maxBytes)))
    }

    /// - Returns: also the `version` for `store`.
    func look(up url: String) -> (variants: [StoredResponse], version: Int) {
        state.withLock { ($0.table.variants(of: url), $0.writes[Self.counter(url)]) }
    }

    func store(_ response: StoredResponse, as url: String, version: Int) {
        state.withLock { if $0.writes[Self.counter(url)] == version { $0.table.store(response, as: url) } }
    }

    func invalidate(_ url: String) {
        state.withLock { state in
            state.table.remove(url)
            state.writes[Self.counter(url)] += 1
        }
    }

    /// Takes room for a body that is arriving; false when there is none.
    func reserve(_ bytes: Int) -> Bool {
        state.withLock { state in
            guard state.arrivingBytes + bytes <= maxBytes else { return false }
            state.arrivingBytes += bytes
            return true
        }
    }

    func release(_ bytes: Int) { state.withLock { $0.arrivingBytes -= bytes } }

    private static func counter(_ url: String) -> Int { url.hashValue & (writeCounters - 1) }
}

/// Two caches are equal when they are the same one.
extension ResponseCache: Hashable {
    public static func == (left: ResponseCache, right: ResponseCache) -> Bool { left === right }

    public func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(self)) }
}
