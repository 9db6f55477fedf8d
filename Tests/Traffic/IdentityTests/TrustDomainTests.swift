import ApusCoordination
import ApusKV
import ApusPrimitives
import Crypto
import Foundation
import TestSupport
import Testing

@testable import ApusIdentity

struct TrustDomainTests {
    @Test func `key files are private, and the store has no secret`() async throws {
        try await IdentityBench.run { bench in
            let token = try JoinToken(await bench.token())
            #expect(try bench.mode(bench.directory) == 0o700)
            #expect(
                try FileManager.default.contentsOfDirectory(atPath: bench.directory).sorted() == [
                    "authority.key", "root.key",
                ])
            for name in ["authority.key", "root.key"] { #expect(try bench.mode("\(bench.directory)/\(name)") == 0o600) }
            let root = try P256.Signing.PrivateKey(file: PrivateFile("\(bench.directory)/root.key"), creating: false)
            let signer = try await bench.domain.read().record.trust.signer
            let intermediate = try AuthorityKey(folder: bench.directory).open(signer).key
            #expect(signer.sealedKey.range(of: intermediate.rawRepresentation) == nil)
            let stored = try await bench.store.list(prefix: TrustRecord.prefix).kvs.map { $0.key.text + $0.value.text }
            #expect(stored.count == 2)
            for secret in [
                token.secret, root.rawRepresentation.base64EncodedString(),
                root.derRepresentation.base64EncodedString(),
            ] {
                #expect(!stored.joined().contains(secret))
            }
        }
    }

    @Test func `creating twice changes nothing, another directory is rejected, and destroying undoes it`() async throws
    {
        try await IdentityBench.run { bench in
            let (before, other) = (try await bench.domain.status()?.bundle, bench.files.file("other"))
            #expect(try await !bench.domain.create(folder: bench.directory))
            await expectFailure(.conflict, saying: "already") { try await bench.domain.create(folder: other) }
            await expectFailure(.invalid, saying: "authority.key") { try await bench.domain.destroy(folder: other) }
            #expect(try await bench.domain.status()?.bundle == before)
            _ = try await bench.token()
            try await bench.domain.destroy(folder: bench.directory)
            #expect(try await bench.store.list(prefix: "apus/").kvs.isEmpty)
            #expect(try FileManager.default.contentsOfDirectory(atPath: bench.directory).isEmpty)
            await expectFailure(.notInitialized, saying: "apus mesh init") { try await bench.token() }
        }
    }

    @Test func `after the store is lost, the same directory recreates the root and workloads continue`() async throws {
        try await IdentityBench.run { bench in
            let workload = try bench.workload(await bench.authority().address, .joinToken(await bench.token()))
            let first = try await workload.certificate
            try await bench.domain.destroy(folder: nil)
            try await bench.domain.create(folder: bench.directory)
            try await bench.pass(minutes: 35, step: 35, services: 2)
            #expect(try await workload.certificate.chain[1] != first.chain[1])
        }
    }

    @Test func `the root key can be offline until the intermediate is replaced`() async throws {
        try await IdentityBench.run { bench in
            let (safe, root) = (bench.files.file("safe.key"), "\(bench.directory)/root.key")
            try PrivateFile(safe).write(Data(PrivateFile(root).text().replacing("\n", with: " \r\n  ").utf8))
            try PrivateFile(root).remove()
            _ = try await bench.workload(bench.authority().address, .joinToken(bench.token())).certificate
            await expectFailure(.invalid, saying: "--root-key") {
                try await bench.domain.rotateIntermediate(folder: bench.directory)
            }
            #expect(try await bench.domain.status()?.expiring() == [])
            bench.time.advance(by: .seconds(345 * 86_400))
            #expect(
                try await bench.domain.status()?.expiring() == [
                    "the intermediate of cluster.local expires in 20 days: run `apus mesh rotate intermediate`"
                ])
            try await bench.domain.rotateIntermediate(folder: bench.directory, rootKey: safe)
            #expect(try await bench.domain.status()?.expiring() == [])
            #expect(!FileManager.default.fileExists(atPath: root))
        }
    }

    @Test func `a rollover that was interrupted is resumed, and overwrites no foreign key`() async throws {
        try await IdentityBench.run { bench in
            let (foreign, root) = (PrivateFile(bench.files.file("foreign")), PrivateFile("\(bench.directory)/root.key"))
            _ = try P256.Signing.PrivateKey(file: foreign, creating: true)
            await expectFailure(.invalid, saying: "is not in") {
                try await bench.domain.rotateRoot(folder: bench.directory, rootKey: foreign.path)
            }
            bench.store.losesResponse.withLock { $0 = true }
            await #expect(throws: CoordinationError.self) { try await bench.domain.rotateRoot(folder: bench.directory) }
            #expect(try await !bench.domain.rotateRoot(folder: bench.directory))
            let status = try #require(try await bench.domain.status())
            #expect(status.phase == .publishing && status.roots.count == 2)
            #expect(try P256.Signing.PrivateKey(file: root, creating: false).publicKey.pin == status.roots[1].pin)
            await expectFailure(.conflict, saying: "rolled over") {
                try await bench.domain.rotateIntermediate(folder: bench.directory)
            }
        }
    }

    @Test func `bad settings, a later format and one rule too many are rejected`() async throws {
        try await IdentityBench.run { bench in
            let domain = bench.domain
            await expectFailure(.invalid, saying: "no trust domain") {
                try await domain.create(.init(name: "A"), folder: bench.directory)
            }
            await expectFailure(.invalid, saying: "lives from") {
                try await domain.create(.init(certificateLife: .zero), folder: bench.directory)
            }
            await expectFailure(.invalid, saying: "no service account") { try await bench.token("a/b") }
            let id = try SPIFFEID(namespace: "a", account: "b")
            try await domain.change { record in for user in 0..<TrustRecord.maxRules { record.users["\(user)"] = id } }
            await expectFailure(.conflict, saying: "at most") {
                try await domain.allow(user: 5000, namespace: "a", account: "b")
            }
            try await domain.change { $0.version = 2 }
            await expectFailure(.invalid, saying: "format 2") { try await bench.token() }
        }
    }
}
