public import ApusHTTP
import ApusPrimitives
import Foundation

/// The certificate authority from which a gateway obtains and renews certificates by ACME (RFC 8555).
///
/// The gateway agrees to the authority's terms of service on your behalf. It proves control of a name by the `http-01`
/// challenge, so port 80 of that name must reach one of its plaintext listeners.
public struct ACMESettings: Sendable, Hashable {
    /// The credentials that bind the ACME account to an existing account with the authority (RFC 8555, section 7.3.4).
    public struct ExternalAccount: Sendable, Hashable {
        /// The key identifier that the authority has issued.
        public var keyID: String
        /// The path of a file with the MAC key, in Base64URL as authorities issue it.
        public var keyFile: String

        /// Creates the credentials without reading the key file.
        public init(keyID: String, keyFile: String) {
            self.keyID = keyID
            self.keyFile = keyFile
        }
    }

    /// The directory for the account key and the certificates. It is created if necessary, and must survive restarts.
    public var stateDirectory: String
    /// The `https` URL of the authority's ACME directory. The default is that of Let's Encrypt.
    public var directoryURL: String = "https://acme-v02.api.letsencrypt.org/directory"
    /// The contact email address that is sent to the authority when the ACME account is created.
    public var email: String?
    /// A PEM file with the root certificates for HTTPS to the authority. Nil uses the system's root certificates.
    public var trustRootsFile: String?
    /// The credentials that link the new ACME account to your customer account at the authority (external account
    /// binding). Leave it nil unless the authority requires them.
    public var externalAccount: ExternalAccount?

    /// Creates settings for Let's Encrypt.
    package init(stateDirectory: String) {
        self.stateDirectory = stateDirectory
    }

    /// Returns a `ServerTLS` entry for `host`. A gateway with these settings obtains the certificate and renews it.
    ///
    /// - Parameter host: a DNS name. A gateway rejects a wildcard or an IP address with a `GatewayError`.
    public func certificate(for host: String) -> ServerTLS.Certificate {
        let name = host.lowercased()
        // The key and the chain share one file, so that a renewal replaces both atomically with one rename.
        let path = "\(authorityDirectory)/certificates/\(name).pem"
        var certificate = ServerTLS.Certificate(chainFile: path, keyFile: path, hosts: [name])
        certificate.isAutomatic = true
        return certificate
    }

    /// The directory for this authority's files. Each authority has its own, so that certificates from a staging
    /// authority are not served after a switch to the production authority.
    var authorityDirectory: String {
        let name = directoryURL.trimmingPrefix("https://").map { $0.isLetter || $0.isNumber || $0 == "." ? $0 : "-" }
        return "\(stateDirectory)/\(String(name))"
    }

    /// Returns whether the `http-01` challenge can prove control of a host.
    package static func canValidate(_ host: String) -> Bool {
        HostPort.isHost(host) && !host.hasSuffix(".") && IPAddress(droppingZone: host) == nil
    }

    package static func isDirectoryURL(_ text: String) -> Bool {
        text.hasPrefix("https://")
            && URLComponents(string: text, encodingInvalidCharacters: false)?.host?.isEmpty == false
    }
}

extension GatewaySettings {
    var acmeHosts: [String] { Set(automaticCertificates.flatMap(\.hosts)).sorted() }

    private var automaticCertificates: [ServerTLS.Certificate] {
        listeners.flatMap { $0.tls?.certificates ?? [] }.filter(\.isAutomatic)
    }

    func validateACME() throws(GatewayError) {
        if let acme, !ACMESettings.isDirectoryURL(acme.directoryURL) {
            throw .invalid("acme: '\(acme.directoryURL)' is not an https URL")
        }
        for certificate in automaticCertificates {
            let host = certificate.hosts.first ?? ""
            guard ACMESettings.canValidate(host) else {
                throw .invalid("acme: '\(host)' is not a DNS name; wildcards and IP addresses are not supported")
            }
            guard acme?.certificate(for: host) == certificate else {
                throw .invalid("acme: the certificate for \(host) does not come from the settings in 'acme'")
            }
        }
    }
}
