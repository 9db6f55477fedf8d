import Crypto
import Foundation
import X509

/// The latest certificate and key of a workload, as stored in `identity.json` in its directory.
struct HeldIdentity: Codable, Sendable {
    var version = 1
    let grant: AuthorityProtocol.Grant
    /// The private key, in PKCS #8.
    let key: Data
    /// The time of receipt by the workload's clock, in seconds since 1970.
    let receivedAt: Int64
    /// The `AuthorityClient.origin` of the proof, to detect a restart with a different one.
    let origin: String?

    /// - Throws: `.invalid` if the certificate is not a workload's, or does not match the key.
    func certificate() throws(IdentityError) -> WorkloadCertificate {
        guard let leaf = grant.chain.first.flatMap({ try? Certificate(der: $0) }), let id = leaf.workloadID,
            let own = try? P256.Signing.PrivateKey(derRepresentation: key), leaf.pin == own.publicKey.pin,
            !grant.roots.isEmpty,
            (grant.roots + grant.chain.dropFirst()).allSatisfy({ (try? Certificate(der: $0)) != nil }),
            leaf.validity.contains(grant.issuedAt), (0...Int64(UInt32.max)).contains(receivedAt),
            TrustSettings.lifeLimits.contains(.seconds(grant.lifeSeconds))
        else { throw IdentityError(.invalid, "the certificate is damaged, or not for the workload's key") }
        return WorkloadCertificate(
            id: id, chain: grant.chain.map { Array($0) }, key: Array(key), roots: grant.roots.map { Array($0) },
            expires: leaf.notValidAfter)
    }

    func renewal(for signingRequest: Data) throws -> AuthorityProtocol.Renewal {
        let signature = try P256.Signing.PrivateKey(derRepresentation: key)
            .signature(for: AuthorityProtocol.Renewal.content(for: signingRequest))
        return AuthorityProtocol.Renewal(chain: grant.chain, signature: signature.derRepresentation)
    }
}
