import ApusHTTP
import ApusNet
import ApusNetErrors
import ApusPSK
import ApusPrimitives
import NIOCore
public import NIOSSL

/// The TLS configuration for inbound and outbound connections between nodes.
public struct TCPTransportTLS: Sendable {
    /// The configuration for inbound connections. Unless `certificateVerification` is `.none`, a connecting peer must
    /// present a certificate that chains to `server.trustRoots`.
    public var server: TLSConfiguration
    /// The configuration for outbound connections, which verify that the peer's certificate is for the dialed host.
    public var client: TLSConfiguration
    /// An extra check of a peer's certificate after TLS has verified it, called on the event loop. Nil skips it.
    public var accepts: (@Sendable (NIOSSLCertificate) -> Bool)?

    public init(server: TLSConfiguration, client: TLSConfiguration) {
        self.server = server
        self.client = client
    }

    /// Uses the same certificate, key and trust roots for inbound and outbound connections. Connecting peers are asked
    /// for a certificate unless `configuration.certificateVerification` is `.none`.
    public init(_ configuration: TLSConfiguration) {
        server = configuration
        client = ClientTLS.standard()
        client.certificateChain = configuration.certificateChain
        client.privateKey = configuration.privateKey
        client.trustRoots = configuration.trustRoots
        client.additionalTrustRoots = configuration.additionalTrustRoots
        client.cipherSuiteValues = configuration.cipherSuiteValues
        client.minimumTLSVersion = configuration.minimumTLSVersion
        client.maximumTLSVersion = configuration.maximumTLSVersion
        client.sslContextCallback = configuration.sslContextCallback
    }

    /// The TLS contexts. They are created once at startup, which loads and validates the certificate files.
    struct Contexts: Sendable {
        let server: NIOSSLContext
        let client: NIOSSLContext
        private let accepts: (@Sendable (NIOSSLCertificate) -> Bool)?

        /// Returns nil only if the settings admit unverified peers in plaintext.
        ///
        /// - Throws: `NodeError` if the user's secret is needed and cannot be read or created, or the error of NIOSSL.
        init?(_ settings: TCPTransportSettings) throws {
            if let tls = settings.tls {
                try self.init(tls)
                return
            }
            if settings.admitsUnverifiedPeers { return nil }
            let file = UserSecret(fileName: "raft.secret")
            do {
                self.init(try file.readOrCreate())
            } catch {
                throw NodeError(
                    .failed,
                    "cannot use \(file.path): \(ErrorText.reason(error)); "
                        + "set XDG_STATE_HOME to a directory of this user, or set "
                        + "TCPTransportSettings.tls")
            }
        }

        private init(_ secret: InstallationSecret) {
            server = secret.server
            client = secret.client
            accepts = nil
        }

        private init(_ tls: TCPTransportTLS) throws {
            var (own, other) = (tls.server, tls.client)
            accepts = tls.accepts
            // Verify an inbound peer's certificate chain, but do not match its name against the source address.
            if own.certificateVerification == .fullVerification {
                own.certificateVerification = .noHostnameVerification
            }
            if own.minimumTLSVersion != .tlsv13 { own.minimumTLSVersion = .tlsv12 }
            if other.minimumTLSVersion != .tlsv13 { other.minimumTLSVersion = .tlsv12 }
            server = try NIOSSLContext(configuration: own)
            client = try NIOSSLContext(configuration: other)
        }

        func check(_ context: ChannelHandlerContext) throws {
            guard let accepts else { return }
            let tls = try? context.pipeline.syncOperations.handler(type: NIOSSLHandler.self)
            guard let certificate = tls?.peerCertificate, accepts(certificate) else {
                throw NodeError(.wrongPeer, "its certificate has none of the allowed names")
            }
        }

        func serverHandler() -> NIOSSLServerHandler { NIOSSLServerHandler(context: server) }

        /// Returns the TLS handler for an outbound connection, which requires a certificate that is valid for `host`.
        func clientHandler(for host: String) throws -> NIOSSLClientHandler {
            // SNI cannot carry an IP address, so in that case the certificate is checked against the remote address.
            let isAddress = (try? SocketAddress(ipAddress: host, port: 0)) != nil
            return try NIOSSLClientHandler(context: client, serverHostname: isAddress ? nil : host)
        }
    }

    /// Describes a TLS error for the log. Returns nil for other errors.
    static func explain(_ error: any Error) -> String? {
        guard error is NIOSSLError || error is BoringSSLError || error is NIOSSLExtraError else { return nil }
        // A peer that has crashed is no misconfiguration.
        if case NIOSSLError.uncleanShutdown = error { return nil }
        let reason: String =
            switch TLSReason(error) {
            case .untrustedCertificate?: "the peer's certificate is of an unknown authority, or not valid now"
            case .otherName?: "the peer's certificate is for another name"
            case .missingCertificate?: "the peer sent no certificate"
            case .named(let name)? where PreSharedKeyTLS.isKeyRejected(name):
                "the peer has another secret; run all nodes as one Unix user, with the same HOME and XDG_STATE_HOME"
            case let reason? where reason.isAlert: "the peer does not accept this node's certificate"
            case let reason? where reason.isOtherProtocol: "the peer does not speak TLS"
            default: "the TLS connection failed"
            }
        if case .named(let name)? = TLSReason(error) { return "\(reason) (\(name))" }
        return TLSReason(error) == .otherName ? reason : "\(reason) (\(ErrorText.describe(error)))"
    }
}
