import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusSecurity
import Crypto
import Foundation
import Logging
import Metrics
import SwiftASN1
import X509

extension MeshAuthority {
    /// The identity of a caller according to the transport, regardless of its request.
    enum Caller: Sendable {
        case network
        case unixUser(UInt32)
        /// A workload in this process, which needs no proof.
        case sameProcess(namespace: String, account: String)
    }

    private static let newToken = "make a new one with `apus mesh token`"

    /// - Throws: `IdentityError` only.
    func issue(_ request: AuthorityProtocol.Request, to caller: Caller) async throws -> AuthorityProtocol.Grant {
        var outcome = "issued"
        defer { Counter(label: "apus_mesh_certificate_requests_total", dimensions: [("outcome", outcome)]).increment() }
        do {
            return try await grant(request, to: caller)
        } catch let error as IdentityError where error.code == .refused {
            outcome = "refused"
            logger.warning("rejected a certificate request", metadata: ["reason": "\(error)"])
            throw error
        } catch {
            // Other errors are not the workload's fault, so it should retry.
            outcome = "failed"
            throw IdentityError(.unavailable, ErrorText.describe(error))
        }
    }

    private func grant(_ request: AuthorityProtocol.Request, to caller: Caller) async throws -> AuthorityProtocol.Grant
    {
        guard let csr = try? CertificateSigningRequest(derEncoded: Array(request.signingRequest)),
            let key = P256.Signing.PublicKey(csr.publicKey),
            csr.publicKey.isValidSignature(csr.signature, for: csr)
        else { throw IdentityError(.refused, "the signing request is not PKCS #10, signed by its own P-256 key") }
        let material = try await material()
        let (trust, now) = (material.record.trust, settings.clock.seconds)
        guard material.issuer.certificate.validity.contains(now) else {
            throw IdentityError(
                .unavailable,
                "the intermediate is not valid at \(Date(seconds: now).ISO8601Format()): "
                    + "set the authority's clock, or run `apus mesh rotate intermediate`")
        }
        let id = try await identify(request, caller, key: key, material)
        let leaf = try material.issuer.workload(
            id, generation: material.record.generation(of: id), key: key, valid: trust.validity(at: now))
        logger.log(
            level: request.renewal == nil ? .info : .debug, "a certificate is issued",
            metadata: ["id": "\(id)", "serial": "\(leaf.serialNumber)"])
        return AuthorityProtocol.Grant(
            chain: [try leaf.der, trust.signer.certificate], roots: trust.roots, lifeSeconds: trust.lifeSeconds,
            issuedAt: now)
    }

    private func identify(
        _ request: AuthorityProtocol.Request, _ caller: Caller, key: P256.Signing.PublicKey, _ material: SigningMaterial
    ) async throws -> SPIFFEID {
        let record = material.record
        if case .sameProcess(let namespace, let account) = caller {
            return try SPIFFEID(trustDomain: record.trust.domain, namespace: namespace, account: account)
        }
        if let secret = request.joinSecret { return try await redeem(secret, for: key, record) }
        if let token = request.serviceAccountToken, let id = try await review(token, request, record) { return id }
        if let renewal = request.renewal { return try holder(of: renewal, request.signingRequest, material) }
        guard case .unixUser(let user) = caller else {
            throw IdentityError(.refused, "no proof was given: make a join token with `apus mesh token`")
        }
        guard let id = record.users["\(user)"] else {
            throw IdentityError(
                .refused, "Unix user \(user) has no identity: run `apus mesh allow-user \(user) NAMESPACE/ACCOUNT`")
        }
        return id
    }

    /// Binds a join token to the first key that presents it. That key may retry, since the response may have been lost.
    private func redeem(_ secret: String, for key: P256.Signing.PublicKey, _ record: TrustRecord) async throws
        -> SPIFFEID
    {
        let (storeKey, store) = (TokenRecord.key(digest: Secrets.digest(secret)), domain.store)
        // The record changes only once, so the loser of a race sees the winner on the second read.
        for _ in 0..<2 {
            guard let entry = try await limited({ try await store.get(storeKey) }) else { break }
            var token: TokenRecord = try VersionedJSON.decode(entry.value.array, from: "the record of the join token")
            guard token.generation == record.generation(of: token.id) else {
                throw IdentityError(
                    .refused, "\(token.id) was revoked after this join token was made: \(Self.newToken)")
            }
            if let use = token.use {
                guard use.key != key.pin else { return token.id }
                throw IdentityError(
                    .refused,
                    "the join token for \(token.id) was used at \(Date(seconds: use.at).ISO8601Format()), and works once: "
                        + "\(Self.newToken), and give the workload a directory so that it needs none after a restart. "
                        + "If that use was not yours, first run `apus mesh revoke \(token.id.namespace)/\(token.id.account)`"
                )
            }
            let now = settings.clock.seconds
            guard now < token.expires else {
                let end = Date(seconds: token.expires).ISO8601Format()
                throw IdentityError(.refused, "the join token for \(token.id) expired at \(end): \(Self.newToken)")
            }
            token.use = TokenRecord.Use(key: key.pin, at: now)
            let used = Bytes(try VersionedJSON.encode(token))
            let written = try await limited {
                try await store.compareAndSwap(storeKey, used, since: entry.modRevision, lease: entry.lease)
            }
            if written != nil { return token.id }
        }
        throw IdentityError(.refused, "the join token is unknown here, or expired long ago: \(Self.newToken)")
    }

    /// - Returns: nil if Kubernetes is unavailable and the request has a certificate to fall back on.
    private func review(_ token: String, _ request: AuthorityProtocol.Request, _ record: TrustRecord) async throws
        -> SPIFFEID?
    {
        guard let review = settings.serviceAccounts else {
            throw IdentityError(.refused, "this authority takes no service accounts: start it with --kubernetes")
        }
        let owner: (namespace: String, account: String)?
        do {
            owner = try await limited { try await review(token) }
        } catch {
            logger.warning(
                "the token of a service account cannot be reviewed",
                metadata: ["reason": "\(ErrorText.describe(error))"])
            guard request.renewal == nil else { return nil }
            throw IdentityError(.unavailable, "the authority cannot have Kubernetes review the token", cause: error)
        }
        guard let owner else {
            throw IdentityError(
                .refused,
                "Kubernetes does not accept the token: mount a projected token of a service account, "
                    + "with the audience that the authority was started with")
        }
        return try SPIFFEID(trustDomain: record.trust.domain, namespace: owner.namespace, account: owner.account)
    }

    private func holder(of renewal: AuthorityProtocol.Renewal, _ signingRequest: Data, _ material: SigningMaterial)
        throws
        -> SPIFFEID
    {
        let rejoin = "make a join token with `apus mesh token`, and start the workload with it"
        guard let leaf = material.leaf(of: renewal.chain), let id = leaf.workloadID,
            id.trustDomain == material.record.trust.domain, let key = P256.Signing.PublicKey(leaf.publicKey),
            let signature = try? P256.Signing.ECDSASignature(derRepresentation: renewal.signature),
            key.isValidSignature(signature, for: AuthorityProtocol.Renewal.content(for: signingRequest))
        else {
            throw IdentityError(.refused, "the certificate is not of this trust domain, or not the caller's: \(rejoin)")
        }
        guard leaf.generation == material.record.generation(of: id) else {
            throw IdentityError(.refused, "\(id) was revoked: \(rejoin)")
        }
        let overdue = Duration.seconds(settings.clock.seconds - leaf.validity.upperBound)
        guard overdue <= settings.renewalGrace else {
            throw IdentityError(.refused, "the certificate of \(id) expired \(overdue.roughly) ago: \(rejoin)")
        }
        return id
    }
}
