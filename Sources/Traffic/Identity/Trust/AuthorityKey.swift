import ApusSecurity
import ApusStorage
import ApusText
import Crypto
import Foundation
import X509

/// The secret that all authorities of a trust domain share, stored as `authority.key` in their directories.
///
/// It encrypts the intermediate's key, so that the store can distribute that key without letting its readers sign. It
/// also authenticates the roots, so that write access to the store is not enough to add one.
struct AuthorityKey: Sendable {
    private let path: String
    private let secret: [UInt8]

    static func file(in directory: String) -> PrivateFile { PrivateFile("\(directory)/authority.key") }

    init(folder: String, creating: Bool = false) throws(IdentityError) {
        let file = Self.file(in: folder)
        guard try file.read() != nil || creating else {
            throw IdentityError(
                .invalid,
                "there is no '\(file.path)': run `apus mesh init`, or copy that file from the directory where it was run"
            )
        }
        let text = try creating ? file.text(creating: Secrets.newToken()) : file.text()
        guard let secret = Base64URL.decode(text.utf8), secret.count == 32 else {
            throw IdentityError(.invalid, "'\(file.path)' is damaged: copy it from another authority or from a backup")
        }
        for name in ["authority.key", "root.key"] { DiskFolder(path: folder).makePrivate(name) }
        (path, self.secret) = (file.path, secret)
    }

    func seal(_ issuer: Issuer) throws -> Trust.Signer {
        let certificate = try issuer.certificate.der
        let box = try AES.GCM.seal(issuer.key.rawRepresentation, using: key(for: "signer"), authenticating: certificate)
        return Trust.Signer(certificate: certificate, sealedKey: Data(box.nonce) + box.ciphertext + box.tag)
    }

    func open(_ signer: Trust.Signer) throws -> Issuer {
        let raw = try AES.GCM.open(
            AES.GCM.SealedBox(combined: signer.sealedKey), using: key(for: "signer"), authenticating: signer.certificate
        )
        return Issuer(
            certificate: try Certificate(der: signer.certificate),
            key: try P256.Signing.PrivateKey(rawRepresentation: raw))
    }

    func seal(_ trust: Trust) -> Data {
        // The MAC does not cover the JSON, whose formatting may change with the encoder.
        let certificates = trust.roots + [trust.signer.certificate, trust.next?.certificate ?? Data()]
        let lines = [trust.domain, "\(trust.lifeSeconds)"] + certificates.map { $0.base64EncodedString() }
        return Data(
            HMAC<SHA256>.authenticationCode(for: Data(lines.joined(separator: "\n").utf8), using: key(for: "trust")))
    }

    func check(_ record: TrustRecord) throws(IdentityError) {
        guard Secrets.equal(Array(seal(record.trust)), Array(record.seal)) else {
            throw IdentityError(
                .invalid,
                "'\(path)' does not match the trust domain in the store: it is of another `apus mesh init`, "
                    + "or the store's record was changed without it")
        }
    }

    private func key(for purpose: String) -> SymmetricKey {
        HKDF<SHA256>.deriveKey(
            inputKeyMaterial: SymmetricKey(data: secret), info: Data("apus mesh \(purpose) 1".utf8), outputByteCount: 32
        )
    }
}
