import ApusRPC
import ApusSecurity

extension TokenVerifier {
    /// The verifier of an instance. Its `revocations` is a service: it belongs into the host's, so that what it remembers
    /// is there when the coordination store is away.
    static func make(_ platform: ShopPlatform) -> TokenVerifier {
        let client = platform.client
        return TokenVerifier(
            keys: PublishedKeys { try await client.signingKeys() },
            revocations: Revocations(
                store: platform.store, cache: platform.caches.revokedSessions, logger: platform.logger),
            clock: platform.clock,
            publicURL: platform.publicURL)
    }
}
