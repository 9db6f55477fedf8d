import ApusApp
import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusSites

extension SiteChoice {
    private static let storeTimeout = Duration.seconds(5)

    /// Returns this choice with the legacy handshake enabled only if the site predates TLS between sites. A setting in
    /// the site file takes precedence.
    func settingLegacyHandshake(
        from databases: [any SQLDatabase], store: any CoordinationStore, logger: Logger
    ) async throws -> SiteChoice {
        guard map.legacyHandshake == nil else { return self }
        var marks: [Bool] = []
        for database in databases { marks.append(try await SiteMark.predatesTLS(database)) }
        let marked = marks.isEmpty ? nil : marks.contains(true)
        var choice = self
        do {
            choice.map.legacyHandshake = try await Deadline.within(Self.storeTimeout) {
                try await predatesTLS(marked: marked, store: store)
            }
        } catch {
            // A site must start while its control plane is unavailable. Without a mark, the age of the key decides.
            logger.warning("cannot read whether this site predates TLS", metadata: ["error": "\(error)"])
            choice.map.legacyHandshake = marked
        }
        return choice
    }

    /// Returns whether the site predates TLS. The result is shared through the store, since a gateway has no database.
    private func predatesTLS(marked: Bool?, store: any CoordinationStore) async throws -> Bool {
        let record = Bytes("shop/sites/\(name)/predates-tls")
        if marked == true {
            try await store.put(record, "true")
            return true
        }
        // This release writes the record before its endpoint writes here, so keys without a record are an earlier release's.
        let earlier = try await store.range(RangeRequest(.prefix("apus/sites/"), limit: 1, keysOnly: true))
        _ = try await store.putIfAbsent(record, marked ?? !earlier.kvs.isEmpty ? "true" : "false")
        return try await store.get(record)?.value == "true"
    }
}
