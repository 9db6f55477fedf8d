import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusSecurity
import Crypto
import Foundation
import SwiftASN1
import TestSupport
import TestTiers
import Testing
import X509

@testable import ApusIdentity

struct MeshAuthorityTests {
    private func join(_ token: String, with key: P256.Signing.PrivateKey = .init()) throws -> AuthorityProtocol.Request
    {
        AuthorityProtocol.Request(signingRequest: try signingRequest(key), joinSecret: try JoinToken(token).secret)
    }

    private func renewal(chain: [Data], signedBy key: P256.Signing.PrivateKey) throws -> AuthorityProtocol.Request {
        let request = try signingRequest()
        let signature = try key.signature(for: AuthorityProtocol.Renewal.content(for: request)).derRepresentation
        return AuthorityProtocol.Request(signingRequest: request, renewal: .init(chain: chain, signature: signature))
    }

    @Test(.tags(.system)) func `one call makes an authority whose certificates are X509-SVIDs that OpenSSL verifies`()
        async throws
    {
        try await IdentityBench.run(nil) { bench in
            let authority = MeshAuthority(store: bench.store, folder: bench.directory, logger: bench.logger)
            bench.start(authority)
            let identity = WorkloadIdentity(
                namespace: "shop", account: "order", authority: authority, logger: bench.logger)
            let held = try await bench.start(identity).certificate
            let chain = try (held.chain + held.roots).map { try Certificate(derEncoded: $0) }
            #expect(chain[0].workloadID?.description == "spiffe://cluster.local/ns/shop/sa/order")
            #expect(try chain[0].extensions.basicConstraints == .notCertificateAuthority)
            #expect(try chain[0].extensions.keyUsage == KeyUsage(digitalSignature: true))
            #expect(try chain[0].extensions.extendedKeyUsage == ExtendedKeyUsage([.serverAuth, .clientAuth]))
            #expect(chain.allSatisfy { $0.extensions[oid: .X509ExtensionID.keyUsage]?.critical == true })
            for signer in chain.dropFirst() {
                let names = try #require(try signer.extensions.subjectAlternativeNames)
                #expect(Array(names) == [.uniformResourceIdentifier("spiffe://cluster.local")])
            }
            for (name, certificate) in zip(["leaf", "middle", "root"], chain) {
                try PrivateFile(bench.files.file(name)).write(Data(certificate.serializeAsPEM().pemString.utf8))
            }
            let issued = chain[0].validity.upperBound - 3600
            for (minutes, isValid) in [(-22, false), (-20, true), (59, true), (61, false)] {
                let words = "openssl verify -x509_strict -purpose sslclient -CAfile root -untrusted middle -attime"
                let verify = words.split(separator: " ").map(String.init) + ["\(issued + Int64(minutes) * 60)", "leaf"]
                let outcome = try await ForeignProgram(verify, in: bench.files.url).outcome()
                #expect((outcome.status == 0) == isValid, "\(minutes): \(outcome.output)")
            }
        }
    }

    @Test func `the name in a signing request is ignored, and a forged request is rejected`() async throws {
        try await IdentityBench.run { bench in
            let authority = try await bench.authority().running.part
            var request = try join(await bench.token())
            let leaf = try Certificate(der: await authority.issue(request, to: .network).chain[0])
            #expect(!"\(leaf)".contains(AuthorityProtocol.serverName))
            request.signingRequest[request.signingRequest.count - 1] ^= 1
            await expectFailure(.refused, saying: "PKCS #10") { try await authority.issue(request, to: .network) }
            let bare = AuthorityProtocol.Request(signingRequest: try signingRequest())
            await expectFailure(.refused, saying: "no proof") { try await authority.issue(bare, to: .network) }
        }
    }

    @Test func `only one of many workloads that use one token at two authorities gets a certificate`() async throws {
        try await IdentityBench.run { bench in
            let authorities = [try await bench.authority().running.part, try await bench.authority().running.part]
            let token = try await bench.token()
            let requests = try (0..<20).map { _ in try join(token) }
            let granted = await withTaskGroup(of: Bool.self) { group in
                for (index, request) in requests.enumerated() {
                    group.addTask { (try? await authorities[index % 2].issue(request, to: .network)) != nil }
                }
                return await group.reduce(0) { $0 + ($1 ? 1 : 0) }
            }
            #expect(granted == 1)
        }
    }

    @Test func `an expired, an unknown and a revoked token are rejected with the reason`() async throws {
        try await IdentityBench.run { bench in
            let authority = try await bench.authority().running.part
            let (late, revoked) = (try await bench.token("late"), try await bench.token())
            try await bench.domain.revoke(namespace: "shop", account: "order")
            await expectFailure(.refused, saying: "revoked") { try await authority.issue(join(revoked), to: .network) }
            _ = try await authority.issue(join(bench.token()), to: .network)
            bench.time.advance(by: .seconds(3600))
            await expectFailure(.refused, saying: "expired at") { try await authority.issue(join(late), to: .network) }
            let unknown = JoinToken(secret: Secrets.newToken(), pins: [Secrets.newToken()]).text
            await expectFailure(.refused, saying: "unknown") { try await authority.issue(join(unknown), to: .network) }
        }
    }

    @Test func `a certificate proves only its key's owner, in its own trust domain, until the grace ends`() async throws
    {
        try await IdentityBench.run { bench in
            let (authority, key) = (try await bench.authority().running.part, P256.Signing.PrivateKey())
            let chain = try await authority.issue(join(bench.token(), with: key), to: .network).chain
            func renew(_ chain: [Data], _ key: P256.Signing.PrivateKey) async throws -> AuthorityProtocol.Grant {
                try await authority.issue(renewal(chain: chain, signedBy: key), to: .network)
            }
            await expectFailure(.refused, saying: "not the caller's") { try await renew(chain, .init()) }
            let (now, admin) = (bench.clock().seconds, try SPIFFEID(namespace: "shop", account: "admin"))
            let foreign = try Issuer.root(of: "cluster.local", key: .init(), now: now).intermediate(
                of: "cluster.local", now: now)
            // Also try a workload's certificate as the intermediate.
            for issuer in [foreign, Issuer(certificate: try Certificate(der: chain[0]), key: key)] {
                let forged = try issuer.workload(admin, generation: 0, key: key.publicKey, valid: now...now + 60).der
                for above in [[try issuer.certificate.der], [chain[1]], [try issuer.certificate.der, chain[1]], []] {
                    await expectFailure(.refused, saying: "not of this trust domain") {
                        try await renew([forged] + above, key)
                    }
                }
            }
            try await bench.domain.rotateIntermediate(folder: bench.directory)
            bench.time.advance(by: .seconds(25 * 3600))
            #expect(try await renew(chain, key).chain[1] != chain[1])
            bench.time.advance(by: .seconds(1))
            await expectFailure(.refused, saying: "expired 24 hours ago") { try await renew(chain, key) }
        }
    }

    @Test func `without the store an authority renews for one lifetime, and accepts no token`() async throws {
        try await IdentityBench.run { bench in
            let (authority, key) = (try await bench.authority().running.part, P256.Signing.PrivateKey())
            let chain = try await authority.issue(join(bench.token(), with: key), to: .network).chain
            let (token, request) = (try await bench.token(), try renewal(chain: chain, signedBy: key))
            try await bench.time.waitForSleepers(1)
            bench.store.isUnavailable.withLock { $0 = true }
            await expectFailure(.unavailable, saying: "away") { try await authority.issue(join(token), to: .network) }
            bench.time.advance(by: .seconds(3600))
            _ = try await authority.issue(request, to: .network)
            bench.time.advance(by: .seconds(1))
            await expectFailure(.unavailable, saying: "control plane") {
                try await authority.issue(request, to: .network)
            }
            bench.store.isUnavailable.withLock { $0 = false }
            _ = try await authority.issue(request, to: .network)
        }
    }

    @Test func `a root that is added without the authority key is not distributed`() async throws {
        try await IdentityBench.run { bench in
            let (authority, token) = (try await bench.authority().running.part, try await bench.token())
            let root = try Issuer.root(of: "cluster.local", key: .init(), now: bench.clock().seconds).certificate.der
            try await bench.domain.change { record in
                let signer = record.trust.signer
                try record.trust.publish(root: root, signer: signer)
            }
            await expectFailure(.unavailable, saying: "does not match") {
                try await authority.issue(join(token), to: .network)
            }
        }
    }

    @Test func `an authority without a trust domain or without its key says what to do`() async throws {
        try await IdentityBench.run(nil) { bench in
            await expectFailure(.notInitialized, saying: "apus mesh init") { try await bench.authority() }
            try await bench.domain.create(folder: bench.files.file("elsewhere"))
            await expectFailure(.invalid, saying: "copy that file") { try await bench.authority() }
        }
    }

    @Test func `an authority that cannot listen says where`() async throws {
        try await IdentityBench.run { bench in
            let port = try #require(try await bench.authority().running.part.boundPort)
            await expectFailure(.unavailable, saying: "on port \(port)") { try await bench.authority(port: port) }
            await expectFailure(.invalid, saying: "not a socket") {
                try await bench.authority { $0.socket = bench.directory }
            }
        }
    }

    @Test func `every renewal gets a certificate of its own`() async throws {
        try await IdentityBench.run { bench in
            let (authority, key) = (try await bench.authority().running.part, P256.Signing.PrivateKey())
            let chain = try await authority.issue(join(bench.token(), with: key), to: .network).chain
            let (request, count) = (try renewal(chain: chain, signedBy: key), Search.count(20, of: 10_000))
            var leaves: Set<Data> = []
            let start = Foundation.clock()
            for _ in 0..<count { leaves.insert(try await authority.issue(request, to: .network).chain[0]) }
            let seconds = Double(Foundation.clock() - start) / Double(CLOCKS_PER_SEC)
            #expect(leaves.count == count)
            if Search.isWhole { print("\(count) renewals signed in \(seconds) s of CPU") }
        }
    }
}
