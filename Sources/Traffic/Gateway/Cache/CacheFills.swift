/// The `CacheFill`s in progress, and the responses that were recently found to be uncacheable, by `CacheLookup.key`.
struct CacheFills {
    enum Role {
        case fetch(CacheFill)
        case wait(CacheFill)
        case bypass
    }

    /// How long requests skip request collapsing after an uncacheable response, unless a cacheable response arrives.
    static let bypassSeconds: Int64 = 120
    /// The size of the hash table `bypassed`. After a collision, requests for the evicted key wait once more.
    private static let bypassSlots: Int = 4096

    /// The fills in progress. Each belongs to a request in flight, which bounds their number.
    private var running: [String: CacheFill] = [:]
    private var bypassed: [Int: (hash: Int, until: Int64)] = [:]

    mutating func join(_ key: String, mayFetch: Bool, now: Int64) -> Role {
        let hash = key.hashValue
        if let mark = bypassed[hash & (Self.bypassSlots - 1)], mark.hash == hash, now < mark.until { return .bypass }
        if let fill = running[key] { return .wait(fill) }
        return (mayFetch ? begin(key) : nil).map(Role.fetch) ?? .bypass
    }

    /// Registers a new `CacheFill` for `key`. Returns nil if one is in progress already.
    mutating func begin(_ key: String) -> CacheFill? {
        guard running[key] == nil else { return nil }
        running[key] = CacheFill()
        return running[key]
    }

    /// Records whether the latest response could serve other requests.
    mutating func note(_ key: String, isReusable: Bool, now: Int64) {
        let hash = key.hashValue
        bypassed[hash & (Self.bypassSlots - 1)] = isReusable ? nil : (hash, now + Self.bypassSeconds)
    }

    /// Removes and returns the `CacheFill` that is in progress for `key`.
    /// - Parameter expected: the only fill that may be removed; nil removes any fill.
    mutating func remove(_ key: String, expected: CacheFill?) -> CacheFill? {
        expected == nil || running[key] === expected ? running.removeValue(forKey: key) : nil
    }
}
