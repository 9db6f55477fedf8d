import ApusRPC

/// The messages of the legacy handshake, whose frames are in plaintext. Each `LinkMessage.call` carries a call number
/// and the encrypted message, and its response is encrypted with the same number as the nonce.
enum LegacyMessage {
    /// The endpoint that responds to a greeting.
    struct Identity: Codable {
        var site: String
        var index: Int
        /// Nil if the endpoint's release predates TLS. The value is authenticated, so nobody can force a downgrade.
        var speaksTLS: Bool?
    }

    /// Takes the caller's greeting. Returns the endpoint's greeting, followed by its `Identity` encrypted with nonce 0.
    static let open = RPCMethod<[UInt8], [UInt8]>("apus.link.Open")
}
