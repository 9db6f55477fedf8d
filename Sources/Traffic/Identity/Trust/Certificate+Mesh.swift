import ApusSecurity
import ApusText
import Crypto
import Foundation
import SwiftASN1
import X509

extension Certificate {
    static let generationPrefix = "generation "

    init(der: Data) throws {
        try self.init(derEncoded: Array(der))
    }

    /// The validity period, in seconds since 1970.
    var validity: ClosedRange<Int64> {
        let end = Int64(notValidAfter.timeIntervalSince1970)
        return min(Int64(notValidBefore.timeIntervalSince1970), end)...end
    }

    /// The SPIFFE ID; nil unless the certificate has exactly one URI and that is a workload's ID.
    var workloadID: SPIFFEID? {
        let names = (try? extensions.subjectAlternativeNames).map(Array.init) ?? []
        let uris = names.compactMap { name -> String? in
            if case .uniformResourceIdentifier(let uri) = name { uri } else { nil }
        }
        return uris.count == 1 ? try? SPIFFEID(uris[0]) : nil
    }

    /// The revocation generation of the identity when the certificate was issued; see `TrustRecord.generations`.
    var generation: Int? {
        let texts = subject.flatMap { $0 }.compactMap { String($0.value) }
        return texts.first { $0.hasPrefix(Self.generationPrefix) }.flatMap {
            Int($0.dropFirst(Self.generationPrefix.count))
        }
    }

    var pin: String? { P256.Signing.PublicKey(publicKey)?.pin }

    func isSigned(by issuer: Certificate) -> Bool { issuer.publicKey.isValidSignature(signature, for: self) }
}

extension P256.Signing.PublicKey {
    /// The SHA-256 of its SubjectPublicKeyInfo (RFC 7469, 2.4).
    var pin: String { Base64URL.encode(Array(SHA256.hash(data: derRepresentation))) }
}

extension P256.Signing.PrivateKey {
    /// Reads the key from a PEM file. With `creating`, generates one if the file is missing.
    init(file: PrivateFile, creating: Bool) throws(IdentityError) {
        let text = try creating ? file.text(creating: Self().pemRepresentation) : file.text()
        // A key that was kept offline may have been pasted back with stray whitespace.
        let lines = text.split(whereSeparator: \.isNewline).map { $0.trimmingCharacters(in: .whitespaces) }
        guard let key = try? Self(pemRepresentation: lines.joined(separator: "\n")) else {
            throw IdentityError(.invalid, "'\(file.path)' is not a P-256 private key in PEM format")
        }
        self = key
    }
}

extension DERSerializable {
    var der: Data {
        get throws {
            var serializer = DER.Serializer()
            try serializer.serialize(self)
            return Data(serializer.serializedBytes)
        }
    }
}

extension Date {
    init(seconds: Int64) {
        self.init(timeIntervalSince1970: TimeInterval(seconds))
    }
}
