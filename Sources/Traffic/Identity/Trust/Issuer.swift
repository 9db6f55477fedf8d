import Crypto
import Foundation
import X509

/// A root or an intermediate with its key. Its certificates follow the X509-SVID standard, sections 2 to 4.
///
/// Times are seconds since 1970. No certificate outlives its issuer.
struct Issuer: Sendable {
    private static let day: Int64 = 86_400
    private static let rootSeconds = 3650 * day
    private static let intermediateSeconds = 365 * day

    let certificate: Certificate
    let key: P256.Signing.PrivateKey

    /// Creates a root. Its name depends only on the key, so a recreated root verifies what the original signed.
    static func root(of domain: String, key: P256.Signing.PrivateKey, now: Int64) throws -> Issuer {
        let certificate = try sign(
            key.publicKey, named: name("root", key.publicKey), valid: (now - day)...(now + rootSeconds),
            extensions: signing(in: domain, pathLength: 1), issuer: name("root", key.publicKey), by: key)
        return Issuer(certificate: certificate, key: key)
    }

    func intermediate(of domain: String, now: Int64) throws -> Issuer {
        let key = P256.Signing.PrivateKey()
        let certificate = try sign(
            key.publicKey, named: Self.name("intermediate", key.publicKey),
            valid: (now - Self.day)...(now + Self.intermediateSeconds),
            extensions: Self.signing(in: domain, pathLength: 0))
        return Issuer(certificate: certificate, key: key)
    }

    func workload(
        _ id: SPIFFEID, generation: Int, key: P256.Signing.PublicKey, valid: ClosedRange<Int64>
    ) throws -> Certificate {
        let name = try DistinguishedName {
            OrganizationName("apus")
            OrganizationalUnitName("\(Certificate.generationPrefix)\(generation)")
        }
        let extensions = try Self.leaf(.uniformResourceIdentifier(id.description), [.serverAuth, .clientAuth])
        return try sign(key, named: name, valid: valid, extensions: extensions)
    }

    func server(key: P256.Signing.PublicKey) throws -> Certificate {
        try sign(
            key, named: Self.name("authority", key), valid: certificate.validity,
            extensions: Self.leaf(.dnsName(AuthorityProtocol.serverName), [.serverAuth]))
    }

    private static func name(_ role: String, _ key: P256.Signing.PublicKey) throws -> DistinguishedName {
        try DistinguishedName {
            OrganizationName("apus")
            CommonName("mesh \(role) \(key.pin.prefix(12))")
        }
    }

    private static func signing(in domain: String, pathLength: Int) throws -> Certificate.Extensions {
        try Certificate.Extensions {
            Critical(BasicConstraints.isCertificateAuthority(maxPathLength: pathLength))
            Critical(KeyUsage(keyCertSign: true, cRLSign: true))
            SubjectAlternativeNames([.uniformResourceIdentifier("spiffe://\(domain)")])
        }
    }

    private static func leaf(_ name: GeneralName, _ usages: [ExtendedKeyUsage.Usage]) throws -> Certificate.Extensions {
        try Certificate.Extensions {
            Critical(BasicConstraints.notCertificateAuthority)
            Critical(KeyUsage(digitalSignature: true))
            try ExtendedKeyUsage(usages)
            SubjectAlternativeNames([name])
        }
    }

    private func sign(
        _ subject: P256.Signing.PublicKey, named name: DistinguishedName, valid: ClosedRange<Int64>,
        extensions: Certificate.Extensions
    ) throws -> Certificate {
        try Self.sign(
            subject, named: name, valid: valid.clamped(to: certificate.validity), extensions: extensions,
            issuer: certificate.subject, by: key)
    }

    private static func sign(
        _ subject: P256.Signing.PublicKey, named name: DistinguishedName, valid: ClosedRange<Int64>,
        extensions: Certificate.Extensions, issuer: DistinguishedName, by key: P256.Signing.PrivateKey
    ) throws -> Certificate {
        let publicKey = Certificate.PublicKey(subject)
        let issuerID = SubjectKeyIdentifier(hash: Certificate.PublicKey(key.publicKey)).keyIdentifier
        var extensions = extensions
        try extensions.append(Certificate.Extension(SubjectKeyIdentifier(hash: publicKey), critical: false))
        try extensions.append(Certificate.Extension(AuthorityKeyIdentifier(keyIdentifier: issuerID), critical: false))
        return try Certificate(
            version: .v3, serialNumber: Certificate.SerialNumber(), publicKey: publicKey,
            notValidBefore: Date(seconds: valid.lowerBound), notValidAfter: Date(seconds: valid.upperBound),
            issuer: issuer, subject: name, signatureAlgorithm: .ecdsaWithSHA256, extensions: extensions,
            issuerPrivateKey: Certificate.PrivateKey(key))
    }
}
