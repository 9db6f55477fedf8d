import ApusNet
import ApusPrimitives
package import Foundation
package import Logging
package import NIOCore
package import NIOSSL

/// Terminates TLS for a listener. Clients of the same kind share one context, and with it the keys of session tickets: a
/// session is resumed on any event loop, and across the renewal of a certificate.
package final class TLSFront: Sendable {
    package struct Status: Sendable {
        package let file: String
        package let isAutomatic: Bool
        /// Nil while there is a `fault`.
        package let expires: Date?
        /// Why the files have not been usable yet.
        package let fault: String?
    }

    /// NIOSSL's callback sees only the server name, so each kind of client needs a context. There are at most 64.
    private struct Variant: Hashable {
        let keys: KeyTypes
        let protocols: [String]
    }

    private struct Setup {
        let settings: ServerTLS
        let certificates: CertificateChoice
        let context: NIOSSLContext
        let variants: Locked<[Variant: NIOSSLContext]> = Locked([:])
    }

    private static let secondsPerDay = 86_400.0

    private let protocols: [String]
    private let logger: Logger
    private let setup: Locked<Setup>

    /// - Parameter protocols: for ALPN, the preferred one first.
    /// - Throws: an error that names the invalid setting or file.
    package init(_ tls: ServerTLS, protocols: [String] = ["h2", "http/1.1"], logger: Logger) throws {
        self.protocols = protocols
        self.logger = logger
        setup = Locked(try Self.load(tls, protocols: protocols, waits: false, logger: logger))
    }

    /// Creates a front for HTTP.
    ///
    /// - Parameter waitsForCertificates: whether an unusable certificate only fails its own handshakes until it is fixed.
    package init(_ tls: ServerTLS, waitsForCertificates: Bool, logger: Logger) throws {
        let protocols = ["h2", "http/1.1"]
        self.protocols = protocols
        self.logger = logger
        setup = Locked(try Self.load(tls, protocols: protocols, waits: waitsForCertificates, logger: logger))
    }

    /// The certificates as they were last read.
    package var certificates: [Status] {
        let setup = setup.withLock { $0 }
        return zip(setup.settings.certificates, setup.certificates.files).map {
            Status(file: $0.chainFile, isAutomatic: $0.isAutomatic, expires: $1.last?.expires, fault: $1.fault)
        }
    }

    /// Reads the certificates whose files have changed.
    package func reloadCertificates() {
        for files in setup.withLock({ $0.certificates.files }) { files.reload() }
    }

    /// Reads the files and applies the settings to new connections. Earlier sessions cannot be resumed, because their
    /// clients may no longer be trusted. If it throws, the previous settings stay in use.
    package func update(_ tls: ServerTLS) throws {
        let fresh = try Self.load(tls, protocols: protocols, waits: false, logger: logger)
        setup.withLock { $0 = fresh }
        warnOfExpiry()
    }

    /// Adds TLS to a new connection, on its event loop.
    package func install(in channel: any Channel) throws {
        let pipeline = channel.pipeline.syncOperations
        guard setup.withLock({ $0.certificates.files.count > 1 }) else { return try pipeline.addHandler(makeHandler()) }
        try pipeline.addHandler(ClientHelloReader { try self.makeHandler(for: $0, negotiatesProtocol: true) })
    }

    /// Returns a handler that presents a certificate which this client can verify.
    ///
    /// - Parameter negotiatesProtocol: false ignores the client's ALPN.
    package func makeHandler(for hello: ClientHello, negotiatesProtocol: Bool) throws -> NIOSSLServerHandler {
        let setup = setup.withLock { $0 }
        let variant = Variant(
            keys: hello.keyTypes(allowingTLS13: setup.settings.maximumVersion == .tls13),
            protocols: negotiatesProtocol ? protocols : [])
        if let known = setup.variants.withLock({ $0[variant] }) { return NIOSSLServerHandler(context: known) }
        let fresh = try Self.context(setup.context.configuration, for: variant, certificates: setup.certificates)
        let context = setup.variants.withLock { variants in
            variants[variant] = variants[variant] ?? fresh
            return variants[variant] ?? fresh
        }
        return NIOSSLServerHandler(context: context)
    }

    /// Returns a handler that chooses a certificate by the server name alone.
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
        reloadCertificates()
        let warning = setup.withLock { $0.settings.expiryWarning }
        return certificates.compactMap { certificate in
            guard let expires = certificate.expires else { return nil }
            let left = expires.timeIntervalSinceNow
            // An automatic certificate may well be issued for less time than the warning period.
            guard .seconds(left) < (certificate.isAutomatic ? .zero : warning) else { return nil }
            let when = left < 0 ? "expired" : "expires in \(Int(left / Self.secondsPerDay)) days,"
            return "the certificate in '\(certificate.file)' \(when) at \(expires.ISO8601Format())"
        }
    }

    private func warnOfExpiry() {
        for warning in expiryWarnings() { logger.warning("\(warning)") }
    }

    private static func load(_ tls: ServerTLS, protocols: [String], waits: Bool, logger: Logger) throws -> Setup {
        guard tls.minimumVersion <= tls.maximumVersion else {
            throw PEMFile.Unusable(description: "the minimum TLS version is above the maximum")
        }
        let certificates = try CertificateChoice(tls.certificates, waits: waits, logger: logger)
        // A server's configuration without a certificate, which the callback supplies.
        var configuration = TLSConfiguration.makePreSharedKeyConfiguration()
        configuration.minimumTLSVersion = tls.minimumVersion == .tls13 ? .tlsv13 : .tlsv12
        configuration.maximumTLSVersion = tls.maximumVersion == .tls13 ? .tlsv13 : .tlsv12
        // HTTP/2 allows no other cipher suites in TLS 1.2 (RFC 9113, 9.2.2).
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
        let general = try context(
            configuration, for: Variant(keys: .all, protocols: protocols), certificates: certificates)
        return Setup(settings: tls, certificates: certificates, context: general)
    }

    private static func context(_ base: TLSConfiguration, for variant: Variant, certificates: CertificateChoice) throws
        -> NIOSSLContext
    {
        var configuration = base
        configuration.applicationProtocols = variant.protocols
        configuration.sslContextCallback = { [keys = variant.keys] hello, promise in
            certificates.files(for: hello.serverHostname, verifiableBy: keys).callback(hello, promise)
        }
        return try NIOSSLContext(configuration: configuration)
    }
}
