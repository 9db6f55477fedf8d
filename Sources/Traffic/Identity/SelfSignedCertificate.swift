import ApusPrimitives
import Crypto
import Foundation
import SwiftASN1
import X509

/// A new self-signed certificate for servers and clients, with its key, both in PEM.
package struct SelfSignedCertificate: Sendable {
    /// The certificate in PEM.
    package let certificate: String
    /// The private key in PEM.
    package let key: String

    /// - Parameter names: the host names and addresses that it is valid for, besides those of the loopback.
    package init(years: Int, names: [String]) throws {
        let key = Certificate.PrivateKey(P256.Signing.PrivateKey())
        let subject = try DistinguishedName { OrganizationName("apus") }
        let now = Date()
        let signed = try Certificate(
            version: .v3, serialNumber: Certificate.SerialNumber(), publicKey: key.publicKey,
            notValidBefore: now.addingTimeInterval(-60),
            notValidAfter: now.addingTimeInterval(Double(years) * 365 * 86_400), issuer: subject, subject: subject,
            signatureAlgorithm: .ecdsaWithSHA256,
            extensions: try Certificate.Extensions {
                Critical(KeyUsage(digitalSignature: true, keyCertSign: true))
                Critical(BasicConstraints.isCertificateAuthority(maxPathLength: nil))
                try ExtendedKeyUsage([.serverAuth, .clientAuth])
                SubjectAlternativeNames(Self.alternatives(names))
            }, issuerPrivateKey: key)
        certificate = try signed.serializeAsPEM().pemString
        self.key = try key.serializeAsPEM().pemString
    }

    private static func alternatives(_ names: [String]) -> [GeneralName] {
        var seen: Set<String> = []
        return (names + ["localhost", "127.0.0.1", "::1"]).filter { !$0.isEmpty && seen.insert($0).inserted }.map {
            name in
            IPAddress.bytes(of: name).map { .ipAddress(ASN1OctetString(contentBytes: $0[...])) } ?? .dnsName(name)
        }
    }
}
