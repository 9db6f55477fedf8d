import ApusPrimitives
import ApusSiteHealth

/// Opens authenticated connections to one site endpoint.
///
/// An endpoint accepts only one authentication key. During a key rotation, that may be either the old key or the new
/// key, so the dialer tries both.
struct LinkDialer: Sendable {
    let endpoint: SiteEndpointID
    let address: SiteAddress
    /// The keys to try; never empty.
    let keys: [SiteKey]
    /// The index in `keys` of the key to try first. It advances when a key is rejected, and is kept between calls of
    /// `connect`, because on a slow link `connect` may time out before it has tried the second key.
    private let preferred: Locked<Int> = Locked(0)

    /// Connects with each key in turn, until one is accepted. Throws `LinkFailure` or `CancellationError`.
    func connect() async throws -> TLSTransport {
        let first: Int = preferred.withLock { $0 }
        for offset in keys.indices {
            let index: Int = (first + offset) % keys.count
            do {
                return try await TLSTransport.connect(to: endpoint.site, at: address, key: keys[index])
            } catch let failure as LinkFailure where failure.isKeyRejected {
                preferred.withLock { $0 = (index + 1) % keys.count }
            }
        }
        throw LinkFailure.otherKey(at: address)
    }
}
