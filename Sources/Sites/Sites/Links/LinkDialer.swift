import ApusSiteHealth

/// Opens authenticated connections to one site endpoint. It always tries TLS first.
struct LinkDialer: Sendable {
    let door: DoorID
    let address: SiteAddress
    let key: SiteKey
    let legacy: LegacyHandshake

    /// - Throws: `LinkFailure`, `CancellationError`.
    func connect() async throws -> any LinkTransport {
        guard let transport = try await TLSTransport.connect(to: door.site, at: address, key: key) else {
            return try await legacy.connect(to: door, at: address, key: key)
        }
        legacy.noteTLS(of: door)
        return transport
    }
}
