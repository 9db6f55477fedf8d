import ApusPrimitives
import ApusSiteHealth

/// Opens authenticated connections to one site endpoint. It always tries TLS first.
///
/// An endpoint accepts one key. The caller tries each of its keys, so key rotation needs no protocol support.
struct LinkDialer: Sendable {
    let endpoint: DoorID
    let address: SiteAddress
    /// The keys to try; never empty.
    let keys: [SiteKey]
    let legacy: LegacyHandshake
    /// The index of the key to try first. It is kept between attempts, because a probe may time out before a second
    /// handshake completes.
    private let preferred: Locked<Int> = Locked(0)

    /// - Throws: `LinkFailure`, `CancellationError`.
    func connect() async throws -> any LinkTransport {
        let first: Int = preferred.withLock { $0 }
        for offset in keys.indices {
            let index: Int = (first + offset) % keys.count
            do {
                return try await connect(with: keys[index])
            } catch let failure as LinkFailure where failure.isKeyRejected {
                preferred.withLock { $0 = (index + 1) % keys.count }
            }
        }
        throw LinkFailure.otherKey(at: address)
    }

    private func connect(with key: SiteKey) async throws -> any LinkTransport {
        guard let transport = try await TLSTransport.connect(to: endpoint.site, at: address, key: key) else {
            return try await legacy.connect(to: endpoint, at: address, key: key)
        }
        legacy.noteTLS(of: endpoint)
        return transport
    }
}
