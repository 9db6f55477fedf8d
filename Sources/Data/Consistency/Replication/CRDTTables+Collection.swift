import ApusCRDT
import ApusSQL

extension CRDTTables {
    /// - Parameters:
    ///   - horizon: in milliseconds since 1970.
    ///   - peers: the result of `seen()` at each peer.
    /// - Returns: the number of keys examined.
    func collect(unchangedSince horizon: Int64, knownTo peers: [[Int64: Int64]], limit: Int) throws -> Int {
        let stable = try stableNumber(peers)
        let keys: [String] = try connection.query(
            """
            SELECT key FROM apus_crdt_values
            WHERE store = \(store) AND changed_at_ms < \(horizon) AND number <= \(stable) LIMIT \(limit)
            """
        ).map { try $0.decode(at: 0) }
        // An ID that wrote before the horizon was also created before it, apart from clock error.
        let retired = horizon / 1000 + WriterIdentity.lifeSeconds
        for key in keys {
            var value = try row(key).value
            value.forget { WriterIdentity.birthSeconds(of: $0) < retired }
            let match: SQLQuery = "WHERE store = \(store) AND key = \(key)"
            try connection.execute(
                value == Value()
                    ? "DELETE FROM apus_crdt_values \(match)"
                    : "UPDATE apus_crdt_values SET value = \(value.encoded()), delta = NULL, changed_at_ms = NULL \(match)"
            )
        }
        try forgetOldWriters()
        return keys.count
    }

    /// The number up to which every peer has this site's changes. Having one change implies having all earlier ones.
    func stableNumber(_ peers: [[Int64: Int64]]) throws -> Int64 {
        let own = try connection.query(
            "SELECT writer, wrote FROM apus_crdt_writers WHERE store = \(store) AND wrote > 0"
        )
        .map { (writer: try $0.decode(at: 0, as: Int64.self), wrote: try $0.decode(at: 1, as: Int64.self)) }
        return peers.map { seen in own.map { min($0.wrote, seen[$0.writer, default: 0]) }.max() ?? 0 }.min() ?? .max
    }

    /// Keeps the writer of the head, because the peers' cursors refer to it.
    private func forgetOldWriters() throws {
        let kept = try seen()
        guard kept.count == SessionToken.maxSources, let oldest = kept.keys.min() else { return }
        try connection.execute(
            "DELETE FROM apus_crdt_writers WHERE store = \(store) AND writer < \(oldest) AND writer <> \(try head().writer)"
        )
    }
}
