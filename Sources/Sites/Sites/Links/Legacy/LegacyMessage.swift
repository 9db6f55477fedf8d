import ApusRPC

/// The messages of the legacy handshake. Its frames are in plaintext. A `LinkMessage.call` has a number and the sealed message, and
/// its response is sealed under the same number.
enum LegacyMessage {
    /// The endpoint that responds to a greeting.
    struct Identity: Codable {
        var site: String
        var index: Int
        /// Nil from a release before TLS. It is sealed, so nobody can make an upgraded site look like an earlier one.
        var speaksTLS: Bool?
    }

    /// The caller's greeting; the endpoint's greeting, and its `Identity` sealed as number 0.
    static let open = RPCMethod<[UInt8], [UInt8]>("apus.link.Open")
}
