import ApusNet
import ApusPrimitives
import Foundation
package import Logging
package import NIOSSL

/// Terminates TLS for a listener. All its connections share one context, and with it the keys of session tickets: a session is
/// resumed on any event loop, and across the renewal of a certificate.
package final class TLSFront: Sendable {
    private struct Setup {
        let settings: ServerTLS
        let certificates: CertificateChoice
        let context: NIOSSLContext
    }

    private static let secondsPerDay = 86_400.0

    private let protocols: [String]
    private let logger: Logger
    private let setup: Locked<Setup>

    /// - Parameter protocols: for ALPN, the preferred one first.
    /// - Throws: what is wrong with the settings or the files, by name.
    package init(_ tls: ServerTLS, protocols: [String] = ["h2", "http/1.1"], logger: Logger) throws {
        self.protocols = protocols
        self.logger = logger
        setup = Locked(try Self.load(tls, protocols: protocols, logger: logger))
    }

    /// For new connections; earlier sessions are not resumed, since their clients may no longer be trusted. Reads files.
    ///
    /// - Throws: as `init`; the previous settings then stay in force.
    package func update(_ tls: ServerTLS) throws {
        let fresh = try Self.load(tls, protocols: protocols, logger: logger)
        setup.withLock { $0 = fresh }
        warnOfExpiry()
    }

    /// The first handler of a new connection.
    package func makeHandler() -> NIOSSLServerHandler {
        NIOSSLServerHandler(context: setup.withLock { $0.context })
    }

    /// Logs `expiryWarnings` now and every day, until it is cancelled.
    package func announceExpiry() async {
        while !Task.isCancelled {
            warnOfExpiry()
            try? await Task.sleep(for: .seconds(Self.secondsPerDay))
        }
    }

    /// One line for each certificate that has expired, or will within `ServerTLS.expiryWarning`.
    package func expiryWarnings() -> [String] {
        let setup = setup.withLock { $0 }
        return setup.certificates.files.compactMap { files in
            let expires = files.newest().expires
            let left = expires.timeIntervalSinceNow
            guard .seconds(left) < setup.settings.expiryWarning else { return nil }
            let when = left < 0 ? "expired" : "expires in \(Int(left / Self.secondsPerDay)) days,"
            return "the certificate in '\(files.certificate)' \(when) at \(expires.ISO8601Format())"
        }
    }

    private func warnOfExpiry() {
        for warning in expiryWarnings() { logger.warning("\(warning)") }
    }

    private static func load(_ tls: ServerTLS, protocols: [String], logger: Logger) throws -> Setup {
        guard tls.minimumVersion <= tls.maximumVersion else {
            throw PEMFile.Unusable(description: "the minimum TLS version is above the maximum")
        }
        let certificates = try CertificateChoice(tls.certificates, logger: logger)
        let first = certificates.files[0].last
        var configuration = TLSConfiguration.makeServerConfiguration(
            certificateChain: first.chain, privateKey: first.key)
        configuration.sslContextCallback = { hello, promise in
            certificates.files(for: hello.serverHostname).callback(hello, promise)
        }
        configuration.applicationProtocols = protocols
        configuration.minimumTLSVersion = tls.minimumVersion == .tls13 ? .tlsv13 : .tlsv12
        configuration.maximumTLSVersion = tls.maximumVersion == .tls13 ? .tlsv13 : .tlsv12
        // HTTP/2 allows no others in TLS 1.2 (RFC 9113, 9.2.2).
        configuration.cipherSuites = "ECDHE+AESGCM:ECDHE+CHACHA20"
        switch tls.clientCertificates {
        case .none: configuration.trustRoots = .certificates([])
        case .optional(let file):
            configuration.trustRoots = .certificates(try PEMFile(file).certificates())
            configuration.certificateVerification = .optionalVerification
        case .required(let file):
            configuration.trustRoots = .certificates(try PEMFile(file).certificates())
            configuration.certificateVerification = .noHostnameVerification
        }
        return Setup(
            settings: tls, certificates: certificates, context: try NIOSSLContext(configuration: configuration))
    }
}
