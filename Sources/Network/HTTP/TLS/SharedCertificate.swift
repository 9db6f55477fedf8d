import ApusNet
package import NIOCore
import NIOSSL

/// Mutual TLS between processes that hold the same self-signed certificate, and accept no other.
public struct SharedCertificate: Sendable {
    private let server: NIOSSLContext
    private let client: NIOSSLContext

    /// - Parameter file: a PEM file with the certificate and its key.
    public init(file: String) throws {
        let pem = try PEMFile(file)
        let certificates = try pem.certificates()
        var tls = TLSConfiguration.makeServerConfiguration(
            certificateChain: certificates.map { .certificate($0) },
            privateKey: .privateKey(try pem.privateKey()))
        tls.trustRoots = .certificates(certificates)
        tls.certificateVerification = .noHostnameVerification
        tls.minimumTLSVersion = .tlsv13
        tls.shutdownTimeout = .seconds(1)
        server = try NIOSSLContext(configuration: tls)
        client = try NIOSSLContext(configuration: tls)
    }

    package func accept(_ channel: any Channel) throws {
        try channel.pipeline.syncOperations.addHandler(NIOSSLServerHandler(context: server))
    }

    /// Adds the client's side of TLS to a channel, on its event loop.
    package func connect(_ channel: any Channel) throws {
        try channel.pipeline.syncOperations.addHandler(NIOSSLClientHandler(context: client, serverHostname: nil))
    }
}
