import ApusRPC

/// The messages of the legacy (pre-TLS) protocol between sites. This protocol encrypts only the payload of each RPC
/// frame. A request carries a call number and the encrypted message. That number is the nonce of both request and
/// response.
enum LegacyMessage {
    /// Identifies the endpoint that accepted the connection. It is sent encrypted in the handshake's response.
    struct Identity: Codable {
        var site: String
        var index: Int
        /// Whether the endpoint supports TLS; nil in older releases. A site tries the legacy protocol only after TLS
        /// has failed. If `speaksTLS` is true, that failure may be a downgrade attack, so the site disconnects.
        var speaksTLS: Bool?
    }

    /// The method that starts a connection. The two sides exchange greetings, from which they derive the encryption
    /// keys. The server's reply also carries its `Identity`, as the first encrypted message.
    static let open = RPCMethod<[UInt8], [UInt8]>("apus.link.Open")
}
