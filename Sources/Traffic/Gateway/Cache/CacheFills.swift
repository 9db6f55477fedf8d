/// Lets concurrent cache misses with the same `CacheLookup.key` share one fetch from the service (a `CacheFill`). It
/// also remembers which keys recently had an uncacheable response, so that their requests do not wait for a fetch.
struct CacheFills {
    enum Role {
        case fetch(CacheFill)
        case wait(CacheFill)
        case bypass
    }

    /// After an uncacheable response, requests for the same key go straight to the service for this long, instead of
    /// waiting for each other's fetches. A cacheable response ends this period early.
    static let bypassSeconds: Int64 = 120
    /// The number of hash slots in `bypassed`. A key that loses its slot to another key stops bypassing early.
    private static let bypassSlots: Int = 4096

    /// The fetches in progress, by cache key. It needs no size limit, since each entry belongs to an active request.
    private var running: [String: CacheFill] = [:]
    private var bypassed: [Int: (hash: Int, until: Int64)] = [:]

    mutating func join(_ key: String, mayFetch: Bool, now: Int64) -> Role {
        let hash = key.hashValue
        if let mark = bypassed[hash & (Self.bypassSlots - 1)], mark.hash == hash, now < mark.until { return .bypass }
        if let fill = running[key] { return .wait(fill) }
        return (mayFetch ? begin(key) : nil).map(Role.fetch) ?? .bypass
    }

    mutating func begin(_ key: String) -> CacheFill? {
        guard running[key] == nil else { return nil }
        running[key] = CacheFill()
        return running[key]
    }

    /// Records whether the latest response for `key` could be reused for other clients.
    ///
    /// Concurrent requests for a key normally wait for one response and share it. That wait is useless if responses
    /// cannot be reused, so it is then turned off for `bypassSeconds`.
    mutating func note(_ key: String, isReusable: Bool, now: Int64) {
        let hash = key.hashValue
        bypassed[hash & (Self.bypassSlots - 1)] = isReusable ? nil : (hash, now + Self.bypassSeconds)
    }

    /// Removes and returns the `CacheFill` that is in progress for `key`.
    ///
    /// - Parameter expected: the fill to remove, or nil for any. If a different fill is in progress, returns nil.
    mutating func remove(_ key: String, expected: CacheFill?) -> CacheFill? {
        expected == nil || running[key] === expected ? running.removeValue(forKey: key) : nil
    }
}
