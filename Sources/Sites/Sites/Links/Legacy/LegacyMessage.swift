import ApusRPC

/// The messages of the legacy (pre-TLS) protocol between sites, which encrypts only the payload of each RPC frame. A
/// request carries a call number and the encrypted message. That number is the nonce of both request and response.
enum LegacyMessage {
    /// Identifies the endpoint that accepted the connection. It is sent encrypted in the handshake's response.
    struct Identity: Codable {
        var site: String
        var index: Int
        /// Whether the endpoint supports TLS; nil in older releases. A site falls back to this protocol only after TLS
        /// has failed. If TLS should have worked, an attacker may be forcing the downgrade, so the site disconnects.
        var speaksTLS: Bool?
    }

    /// The handshake method. It takes the caller's `LinkCipher.Handshake.greeting`, and returns the endpoint's greeting
    /// followed by the endpoint's `Identity`, which is encrypted with nonce 0.
    static let open = RPCMethod<[UInt8], [UInt8]>("apus.link.Open")
}
