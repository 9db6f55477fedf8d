import ApusPrimitives
package import Logging
package import NIOCore
import NIOSSL

/// TLS 1.3 between workloads that know each other by the SPIFFE ids in their certificates.
///
/// It lies below all other handlers of a channel, which see a connection in clear text: so it serves every protocol whose client
/// speaks first. Certificates and roots can be replaced at any time; that applies to new connections.
public final class MutualTLS: Sendable {
    /// No connection was made, and nothing was sent.
    package struct Failure: Error, CustomStringConvertible {
        package let description: String
    }

    struct Setup {
        let identity: String
        /// In seconds since 1970.
        let expires: Int
        let server, client: NIOSSLContext
    }

    /// In the metadata of an instance that takes mutual TLS, its id.
    package static let metadataKey = "mesh.id"
    private static let pauseBetweenComplaints = TimeAmount.seconds(1)

    private let logger: Logger
    private let current = Locked<Setup?>(nil)
    private let nextComplaint = Locked(NIODeadline.distantPast)

    /// It makes and takes no TLS connection before the first `update`.
    package init(logger: Logger = Logger(label: "apus.mesh")) {
        self.logger = logger
    }

    /// The workload's own id.
    package var identity: String? { setup?.identity }

    var setup: Setup? { current.withLock { $0 } }

    /// - Parameters:
    ///   - chain: in DER; the workload's certificate, then the intermediate ones.
    ///   - key: PKCS #8 in DER.
    ///   - roots: in DER.
    /// - Throws: what is wrong with them; the previous ones then stay.
    package func update(chain: [[UInt8]], key: [UInt8], roots: [[UInt8]]) throws {
        let chain = try chain.map { try NIOSSLCertificate(bytes: $0, format: .der) }
        guard let leaf = chain.first, let identity = leaf.spiffeID else {
            throw Failure(description: "the certificate needs exactly one URI, its SPIFFE id")
        }
        var tls = TLSConfiguration.makeServerConfiguration(
            certificateChain: chain.map { .certificate($0) },
            privateKey: .privateKey(try NIOSSLPrivateKey(bytes: key, format: .der)))
        tls.trustRoots = .certificates(try roots.map { try NIOSSLCertificate(bytes: $0, format: .der) })
        tls.certificateVerification = .noHostnameVerification
        tls.minimumTLSVersion = .tlsv13
        tls.shutdownTimeout = .seconds(1)
        let client = try NIOSSLContext(configuration: tls)
        // For foreign clients: those of gRPC insist on it.
        tls.applicationProtocols = ["h2", "http/1.1"]
        let fresh = Setup(
            identity: identity, expires: Int(leaf.notValidAfter), server: try NIOSSLContext(configuration: tls),
            client: client)
        current.withLock { $0 = fresh }
    }

    /// Takes TLS with a client's certificate, or clear text, as the first byte says. Call it on the event loop, before any read.
    ///
    /// So that no request is cut off when a certificate expires, the other handlers get a `MutualPeer.RetireEvent` after a third
    /// of the time until then, and a `ChannelShouldQuiesceEvent` after half of it.
    @discardableResult
    package func accept(_ channel: any Channel) throws -> MutualPeer {
        let peer = MutualPeer(address: channel.remoteAddress, localAddress: channel.localAddress)
        let check = MutualTLSCheck(self, .server(peer))
        try channel.pipeline.syncOperations.addHandlers([MutualTLSChooser(self, peer: peer), check], position: .first)
        return peer
    }

    /// Begins TLS as a client, on the event loop of a channel that is open or about to be. What is written waits until the server
    /// has proven to be `identity`.
    ///
    /// - Returns: a future that fails with a `Failure` otherwise; the channel is closed then.
    @discardableResult
    package func connect(_ channel: any Channel, expecting identity: String) throws -> EventLoopFuture<Void> {
        guard let setup else { throw Failure(description: "this workload has no certificate yet") }
        let tls = try NIOSSLClientHandler(context: setup.client, serverHostname: nil)
        let verified = channel.eventLoop.makePromise(of: Void.self)
        let check = MutualTLSCheck(self, .client(expecting: identity, verified))
        do {
            try channel.pipeline.syncOperations.addHandler(check, position: .first)
            try channel.pipeline.syncOperations.addHandler(tls, position: .first)
        } catch {
            verified.fail(Failure(description: "the connection closed before the handshake"))
        }
        return verified.futureResult
    }

    /// Anybody can cause a failed handshake, so most of a flood goes unsaid.
    func complain(_ reason: String, of address: SocketAddress?) {
        let now = NIODeadline.now()
        let isDue = nextComplaint.withLock { next in
            guard now >= next else { return false }
            next = now + Self.pauseBetweenComplaints
            return true
        }
        guard isDue else { return }
        logger.warning(
            "mutual TLS failed",
            metadata: ["peer": "\(address?.ipAddress ?? "?"):\(address?.port ?? 0)", "reason": "\(reason)"])
    }
}

extension MutualTLS {
    /// How a client reaches one workload.
    package struct Dialing: Sendable {
        private let tls: MutualTLS
        package let identity: String

        /// - Parameter metadata: of the instance.
        /// - Returns: nil for an instance that is not in the mesh.
        package init?(_ tls: MutualTLS?, to metadata: [String: String]) {
            guard let tls, let identity = metadata[MutualTLS.metadataKey] else { return nil }
            (self.tls, self.identity) = (tls, identity)
        }

        /// The same for a call of `service`, whose identity the instance must prove whatever it has registered.
        package init?(_ tls: MutualTLS?, to service: String, metadata: [String: String]) {
            guard tls != nil, let identity = MutualTLS.expectedIdentity(service: service, metadata: metadata) else {
                return nil
            }
            self.init(tls, to: [MutualTLS.metadataKey: identity])
        }

        /// As `MutualTLS.connect`.
        @discardableResult
        package func begin(on channel: any Channel) throws -> EventLoopFuture<Void> {
            try tls.connect(channel, expecting: identity)
        }

        /// The same from any thread.
        package func secure(_ channel: any Channel) -> EventLoopFuture<Void> {
            let verified = channel.eventLoop.submit { try begin(on: channel) }.flatMap { $0 }
            verified.whenFailure { _ in channel.close(promise: nil) }
            return verified
        }
    }
}

extension NIOSSLCertificate {
    /// Nil unless it has exactly one URI, and that is a SPIFFE id (X509-SVID, section 2).
    var spiffeID: String? {
        let uris = _subjectAlternativeNames().filter { $0.nameType == .uri }
        guard uris.count == 1 else { return nil }
        let uri = String(decoding: uris[0].contents, as: UTF8.self)
        return uri.hasPrefix("spiffe://") ? uri : nil
    }
}
