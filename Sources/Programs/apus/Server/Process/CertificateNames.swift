import ApusPrimitives
import NIOSSL
import SwiftASN1
import X509

/// Etcd's "allowed" names, which restrict the accepted certificates beyond their signature.
struct CertificateNames: Sendable, Equatable {
    /// Accepted common names; empty for any.
    var common: [String] = []
    /// Accepted host names and addresses (SAN); empty for any.
    var hosts: [String] = []

    var isEmpty: Bool { common.isEmpty && hosts.isEmpty }

    /// Nil if every certificate is accepted.
    var rule: (@Sendable (NIOSSLCertificate) -> Bool)? {
        guard !isEmpty else { return nil }
        return { certificate in
            guard let bytes = try? certificate.toDERBytes(), let parsed = try? Certificate(derEncoded: bytes) else {
                return false
            }
            return accepts(parsed)
        }
    }

    func accepts(_ certificate: Certificate) -> Bool {
        if !common.isEmpty {
            guard let name = Self.commonName(of: certificate), common.contains(name) else { return false }
        }
        if hosts.isEmpty { return true }
        guard let names = try? certificate.extensions.subjectAlternativeNames else { return false }
        return hosts.contains { Self.isFor($0, names) }
    }

    private static func isFor(_ host: String, _ names: SubjectAlternativeNames) -> Bool {
        let address = IPAddress.bytes(of: host)
        return names.contains { name in
            switch name {
            case .dnsName(let pattern): address == nil && matches(host, pattern)
            case .ipAddress(let bytes): address.map { $0.elementsEqual(bytes.bytes) } ?? false
            default: false
            }
        }
    }

    /// Returns the last common name, as Go does.
    private static func commonName(of certificate: Certificate) -> String? {
        certificate.subject.flatMap { $0 }.last { $0.type == .NameAttributes.commonName }.flatMap { String($0.value) }
    }

    /// Ignores case. A pattern may begin with `*.`, which matches exactly one label (RFC 6125, section 6.4.3).
    private static func matches(_ host: String, _ pattern: String) -> Bool {
        var (name, pattern) = (host.lowercased(), pattern.lowercased())
        if name.hasSuffix(".") { name.removeLast() }
        if name == pattern { return true }
        guard pattern.hasPrefix("*."), let dot = name.firstIndex(of: "."), dot != name.startIndex else { return false }
        pattern.removeFirst()
        return name[dot...] == pattern
    }
}
