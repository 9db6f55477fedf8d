import NIOCore
package import NIOSSL

/// TLS 1.2 with a pre-shared key and an ephemeral key exchange (RFC 7905), which gives forward secrecy. It authenticates both ends
/// without certificates, and so without dates: a wrong clock does no harm.
package enum PreSharedKeyTLS {
    /// - Parameters:
    ///   - hint: sent to clients in plaintext. A completed handshake authenticates it.
    ///   - key: returns the key of a client's identity, or throws to reject the client.
    package static func server(
        hint: String, key: @escaping @Sendable (_ identity: String) throws -> [UInt8]
    ) throws -> NIOSSLContext {
        var tls = configuration
        tls.pskHint = hint
        tls.pskServerProvider = { PSKServerIdentityResponse(key: NIOSSLSecureBytes(try key($0.clientIdentity))) }
        return try NIOSSLContext(configuration: tls)
    }

    /// - Parameter key: returns the key, given the server's hint.
    package static func client(
        identity: String, key: @escaping @Sendable (_ hint: String?) -> [UInt8]
    ) throws -> NIOSSLContext {
        var tls = configuration
        tls.pskClientProvider = { PSKClientIdentityResponse(key: NIOSSLSecureBytes(key($0.hint)), identity: identity) }
        return try NIOSSLContext(configuration: tls)
    }

    /// Returns whether the text of a handshake's error says that the server has another key. Alerts are not authenticated.
    package static func isKeyRejected(_ reason: String) -> Bool {
        reason.contains("BAD_RECORD_MAC") || reason.contains("UNKNOWN_PSK_IDENTITY")
    }

    /// Returns whether the text of a handshake's error says that the server responded in another protocol.
    package static func isOtherProtocol(_ reason: String) -> Bool { reason.contains("WRONG_VERSION_NUMBER") }

    private static var configuration: TLSConfiguration {
        var tls = TLSConfiguration.makePreSharedKeyConfiguration()
        (tls.minimumTLSVersion, tls.maximumTLSVersion) = (.tlsv12, .tlsv12)
        tls.cipherSuites = "ECDHE-PSK-CHACHA20-POLY1305"
        tls.shutdownTimeout = .seconds(1)
        return tls
    }
}
