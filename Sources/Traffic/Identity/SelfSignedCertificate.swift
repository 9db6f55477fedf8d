import Crypto
import Foundation
import SwiftASN1
import X509

/// A new self-signed certificate for servers and clients, with its key, both in PEM.
package struct SelfSignedCertificate: Sendable {
    package let certificate: String
    package let key: String

    /// - Parameter names: the host names and addresses that it is valid for, besides those of the loopback.
    package init(years: Int, names: [String]) throws {
        let key = Certificate.PrivateKey(P256.Signing.PrivateKey())
        certificate = try Self.make(key, years: years, names: names).serializeAsPEM().pemString
        self.key = try key.serializeAsPEM().pemString
    }

    private static func make(
        _ key: Certificate.PrivateKey, years: Int, names: [String]
    ) throws -> Certificate {
        let subject = try DistinguishedName { OrganizationName("apus") }
        let now = Date()
        return try Certificate(
            version: .v3, serialNumber: Certificate.SerialNumber(), publicKey: key.publicKey,
            notValidBefore: now.addingTimeInterval(-60),
            notValidAfter: now.addingTimeInterval(Double(years) * 365 * 86_400), issuer: subject, subject: subject,
            signatureAlgorithm: .ecdsaWithSHA256,
            extensions: try Certificate.Extensions {
                Critical(KeyUsage(digitalSignature: true, keyCertSign: true))
                Critical(BasicConstraints.isCertificateAuthority(maxPathLength: nil))
                try ExtendedKeyUsage([.serverAuth, .clientAuth])
                SubjectAlternativeNames(alternatives(names))
            }, issuerPrivateKey: key)
    }

    private static func alternatives(_ names: [String]) -> [GeneralName] {
        var seen: Set<String> = []
        return (names + ["localhost", "127.0.0.1", "::1"]).filter { !$0.isEmpty && seen.insert($0).inserted }.map {
            name in
            address(name).map { .ipAddress(ASN1OctetString(contentBytes: $0[...])) } ?? .dnsName(name)
        }
    }

    /// The bytes of an IP address; nil for a name.
    package static func address(_ text: String) -> [UInt8]? {
        var four = in_addr()
        if inet_pton(AF_INET, text, &four) == 1 { return withUnsafeBytes(of: four) { Array($0) } }
        var six = in6_addr()
        if inet_pton(AF_INET6, text, &six) == 1 { return withUnsafeBytes(of: six) { Array($0) } }
        return nil
    }
}
