import ApusNet
import ApusResilience
import ApusSecurity
import ApusText
import Crypto
import Foundation
import SwiftASN1
import X509

extension ACMESession {
    private struct NewAccount: Encodable {
        let termsOfServiceAgreed: Bool = true
        let contact: [String]?
        let externalAccountBinding: ACMEAccountKey.Signed?
    }

    /// The JSON fields of an ACME order, authorization or challenge (RFC 8555, section 7.1).
    private struct Resource: Decodable {
        let status: String?
        let error: ACMEError.Document?
        let authorizations: [String]?
        let finalize: String?
        let certificate: String?
        let challenges: [Resource]?
        let type: String?
        let url: String?
        let token: String?
    }

    private static let pollBackoff: Backoff = Backoff(from: .milliseconds(100), to: .seconds(5))
    /// The maximum length of a common name (RFC 5280).
    private static let maxCommonName: Int = 64

    /// Creates an account for `key`, or finds the existing one, and returns the account's URL.
    mutating func register(email: String?, externalAccount: (keyID: String, macKey: [UInt8])?) async throws -> String {
        let url = directory.newAccount
        let binding = try externalAccount.map { try key.binding(keyID: $0.keyID, macKey: $0.macKey, url: url) }
        let account = NewAccount(contact: email.map { ["mailto:\($0)"] }, externalAccountBinding: binding)
        return try await post(ACMEAccountKey.json(account), to: url).location()
    }

    /// Creates an order with a new certificate key, and proves control of `host`. The caller must apply a timeout.
    mutating func prepareOrder(for host: String, challenges: ACMEChallenges, at now: Int64) async throws -> ACMEOrder {
        let identifiers = ["identifiers": [["type": "dns", "value": host]]]
        let created = try await post(ACMEAccountKey.json(identifiers), to: directory.newOrder)
        let url = try created.location()
        for authorization in try created.decoded(as: Resource.self).authorizations ?? [] {
            try await authorize(authorization, challenges: challenges)
        }
        _ = try await poll(url, while: "pending", expecting: "ready")
        return ACMEOrder(url: url, key: P256.Signing.PrivateKey().pemRepresentation, createdAt: now)
    }

    /// Completes a stored order. Returns the private key and certificate chain in PEM, or nil if a new order is needed.
    mutating func resume(_ order: ACMEOrder, for host: String, at now: Int64) async throws -> String? {
        let isOverdue: Bool = abs(now - order.createdAt) > ACMEOrder.maxAgeSeconds
        let state: Resource
        do { state = try await post(to: order.url).decoded() } catch let error as ACMEError {
            // Give up on the order if the certificate authority does not know it (404), if it was placed with an
            // earlier account (`unauthorized`), or if it is too old.
            guard error.status == 404 || error.type == "unauthorized" || isOverdue else { throw error }
            return nil
        }
        let isOpen: Bool = state.status == "ready" || state.status == "processing"
        guard state.certificate != nil || isOpen && !isOverdue else { return nil }
        if isOverdue { return try? await complete(order, for: host) }
        return try await complete(order, for: host)
    }

    /// Finalizes an order if necessary, and downloads its certificate. The caller must apply a timeout.
    ///
    /// - Returns: the private key and the certificate chain, in PEM.
    mutating func complete(_ order: ACMEOrder, for host: String) async throws -> String {
        let certificateKey = try P256.Signing.PrivateKey(pemRepresentation: order.key)
        var state: Resource = try await post(to: order.url).decoded()
        if state.status == "ready" {
            guard let finalize = state.finalize else { throw ACMEError("the order has no URL to finalize it") }
            let csr = Base64URL.encode(try Self.signingRequest(for: host, key: certificateKey))
            let accepted = try await post(ACMEAccountKey.json(["csr": csr]), to: finalize)
            if let wait = accepted.retryAfter { try await Task.sleep(for: wait) }
        }
        if state.certificate == nil { state = try await poll(order.url, while: "processing", expecting: "valid") }
        guard let issued = state.certificate else { throw ACMEError("the order has no certificate") }
        let chain = String(decoding: try await post(to: issued).body, as: UTF8.self)
        // Check that the chain parses, so that a damaged download does not replace a certificate that works.
        do { _ = try PEMFile(Array(chain.utf8), path: issued).certificates() } catch { throw ACMEError("\(error)") }
        let leaf = try PEMDocument.parseMultiple(pemString: chain).first.map { try Certificate(pemDocument: $0) }
        guard let leaf, leaf.publicKey == Certificate.PublicKey(certificateKey.publicKey),
            try leaf.extensions.subjectAlternativeNames?.contains(.dnsName(host)) == true
        else { throw ACMEError("the issued certificate is for another key or name") }
        return "\(certificateKey.pemRepresentation)\n\(chain)"
    }

    private mutating func authorize(_ url: String, challenges: ACMEChallenges) async throws {
        let authorization = try await post(to: url).decoded(as: Resource.self)
        // No challenge is needed if the authority still remembers a recent validation of this name.
        if authorization.status == "valid" { return }
        guard let challenge = authorization.challenges?.first(where: { $0.type == "http-01" }),
            let token = challenge.token, let start = challenge.url
        else { throw ACMEError("the authority offers no http-01 challenge") }
        try await challenges.serving(key.keyAuthorization(for: token), token: token) {
            if challenge.status == "pending" { _ = try await post(Data("{}".utf8), to: start) }
            _ = try await poll(url, while: "pending", expecting: "valid")
        }
    }

    private mutating func poll(_ url: String, while waiting: String, expecting wanted: String) async throws -> Resource
    {
        var backoff = Self.pollBackoff
        while true {
            let reply = try await post(to: url)
            let resource = try reply.decoded(as: Resource.self)
            if resource.status == wanted { return resource }
            guard resource.status == waiting else {
                let reason = resource.error ?? resource.challenges?.compactMap(\.error).first
                throw ACMEError("\(url) is \(resource.status ?? "without a status")", reason)
            }
            try await Task.sleep(for: max(backoff.next(), reply.retryAfter ?? .zero))
        }
    }

    private static func signingRequest(for host: String, key: P256.Signing.PrivateKey) throws -> [UInt8] {
        let subject = host.utf8.count > maxCommonName ? DistinguishedName() : try DistinguishedName { CommonName(host) }
        let extensions = try Certificate.Extensions { SubjectAlternativeNames([.dnsName(host)]) }
        let attribute = try CertificateSigningRequest.Attribute(ExtensionRequest(extensions: extensions))
        let request = try CertificateSigningRequest(
            version: .v1, subject: subject, privateKey: Certificate.PrivateKey(key),
            attributes: CertificateSigningRequest.Attributes([attribute]), signatureAlgorithm: .ecdsaWithSHA256)
        var serializer = DER.Serializer()
        try serializer.serialize(request)
        return serializer.serializedBytes
    }
}
