import ApusPrimitives
import Foundation
package import NIOSSL

/// The reason why a TLS connection has failed.
package enum TLSReason: Equatable, Sendable {
    /// The peer closed the connection during the handshake.
    case closed
    /// The peer's certificate is valid, but for another name.
    case otherName
    /// BoringSSL's name for the reason, such as `TLSV1_ALERT_UNKNOWN_CA`, which operators search for.
    case named(String)

    package static let untrustedCertificate: Self = .named("CERTIFICATE_VERIFY_FAILED")
    package static let missingCertificate: Self = .named("PEER_DID_NOT_RETURN_A_CERTIFICATE")
    package static let certificateRequired: Self = .named("TLSV1_ALERT_CERTIFICATE_REQUIRED")

    /// Returns nil for an error that is not from TLS, or has no such reason.
    package init?(_ error: any Error) {
        switch error {
        case NIOSSLError.handshakeFailed(let cause): self.init(cause)
        case let error as NIOSSLExtraError where error == .failedToValidateHostname: self = .otherName
        case BoringSSLError.sslError(let stack) where stack.contains(.eofDuringHandshake): self = .closed
        case BoringSSLError.sslError(let stack):
            // NIOSSL keeps BoringSSL's code private, and shows the reason only in the description.
            let parts: [String] = stack.first?.description.components(separatedBy: "OPENSSL_internal:") ?? []
            guard parts.count > 1 else { return nil }
            self = .named(String(parts[1].prefix { $0 != " " }))
        default: return nil
        }
    }

    /// Whether the peer speaks another protocol than TLS.
    package var isOtherProtocol: Bool { self == .named("WRONG_VERSION_NUMBER") || self == .named("HTTP_REQUEST") }

    /// Whether the peer does not trust the certificate of this end.
    package var isCertificateRejected: Bool {
        self == .named("TLSV1_ALERT_UNKNOWN_CA") || self == .named("SSLV3_ALERT_BAD_CERTIFICATE")
    }

    /// Whether the peer has ended the connection with an alert.
    package var isAlert: Bool { if case .named(let name) = self { name.contains("_ALERT_") } else { false } }

    fileprivate var text: String {
        switch self {
        case .closed: "the peer closed the connection"
        case .otherName: "the peer's certificate is for another name"
        case .named(let name): meaning.map { "\($0) (\(name))" } ?? name
        }
    }

    private var meaning: String? {
        if self == .untrustedCertificate { return "the peer's certificate is not trusted" }
        if self == .certificateRequired { return "the peer requires a client certificate" }
        if isCertificateRejected { return "the peer does not trust this certificate" }
        return isOtherProtocol ? "the peer does not speak TLS" : nil
    }
}

extension NIOSSLError: ExplainableError {
    package var plainReason: String {
        switch self {
        case .handshakeFailed(let cause): "the TLS handshake failed: \(TLSReason(cause)?.text ?? "\(cause)")"
        case .uncleanShutdown: "the connection was closed"
        default: "\(self)"
        }
    }
}

extension BoringSSLError: ExplainableError {
    package var plainReason: String { "TLS failed: \(TLSReason(self)?.text ?? "\(self)")" }
}

extension NIOSSLExtraError: ExplainableError {
    package var plainReason: String { TLSReason(self)?.text ?? description }
}
