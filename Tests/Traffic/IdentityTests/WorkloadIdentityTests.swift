import ApusCoordination
import ApusGRPC
import ApusPrimitives
import ApusSecurity
import Foundation
import NIOCore
import NIOSSL
import TestSupport
import Testing

@testable import ApusIdentity

struct WorkloadIdentityTests {
    @Test func `a workload joins by a token, and renews at half the lifetime with a new key`() async throws {
        try await IdentityBench.run { bench in
            let workload = try bench.workload(await bench.authority().address, .joinToken(await bench.token()))
            let (first, seen) = (try await workload.certificate, Locked<[WorkloadCertificate]>([]))
            workload.part.onChange { new in seen.withLock { $0.append(new) } }
            #expect(first.id.description == "spiffe://cluster.local/ns/shop/sa/order")
            try await bench.pass(minutes: 26, services: 2)
            #expect(seen.withLock { $0 } == [first])
            try await bench.pass(minutes: 8, services: 2)
            let all = seen.withLock { $0 }
            #expect(all.count == 2 && all.last?.key != first.key && all.last?.id == first.id)
        }
    }

    @Test func `a token that is used twice is rejected with advice`() async throws {
        try await IdentityBench.run { bench in
            let (address, token) = (try await bench.authority().address, try await bench.token())
            _ = try await bench.workload(address, .joinToken(token)).certificate
            await expectFailure(.refused, saying: "works once: make a new one with `apus mesh token`") {
                try await bench.workload(address, .joinToken(token)).certificate
            }
        }
    }

    @Test(arguments: [false, true])
    func `a lost response does not lock a workload out`(restarts: Bool) async throws {
        try await IdentityBench.run { bench in
            let (address, token) = (try await bench.authority().address, try await bench.token())
            bench.store.losesResponse.withLock { $0 = true }
            var workload = try bench.workload(address, .joinToken(token), folder: restarts ? "own" : nil)
            try await eventually { bench.hasLogged("waits for its first certificate") }
            if restarts {
                await workload.stop()
                workload = try bench.workload(address, .joinToken(token), folder: "own")
            } else {
                try await bench.pass(minutes: 1, services: 2)
            }
            #expect(try await workload.certificate.id.account == "order")
        }
    }

    @Test func `a workload with a directory restarts without an authority and without a new token`() async throws {
        try await IdentityBench.run { bench in
            let (authority, token) = (try await bench.authority(), try await bench.token())
            let first = try bench.workload(authority.address, .joinToken(token), folder: "own")
            let certificate = try await first.certificate
            await first.stop()
            #expect(try FileManager.default.contentsOfDirectory(atPath: bench.files.file("own")) == ["identity.json"])
            #expect(try bench.mode(bench.files.file("own/identity.json")) == 0o600)
            await authority.running.stop()
            for proof in [IdentitySettings.Proof.joinToken(token), .savedCertificate] {
                let again = try bench.workload(authority.address, proof, folder: "own")
                #expect(try await again.certificate == certificate)
                await again.stop()
            }
            bench.time.advance(by: .seconds(7200))
            let address = try await bench.authority().address
            let late = try bench.workload(address, .joinToken(token), folder: "own")
            #expect(try await late.certificate.expires > certificate.expires)
            await late.stop()
            let other = try bench.workload(address, .joinToken(await bench.token("cart")), folder: "own")
            #expect(try await other.certificate.id.account == "cart")
        }
    }

    @Test func `a workload survives an outage of the authority, logs it, and recovers by itself`() async throws {
        try await IdentityBench.run { bench in
            let port = try await freePorts(1)[0]
            let authority = try await bench.authority(port: port)
            let workload = try bench.workload(authority.address, .joinToken(await bench.token()))
            let first = try await workload.certificate
            await authority.running.stop()
            try await bench.pass(minutes: 40, step: 10, services: 1)
            #expect(
                bench.hasLogged("traffic continues for 20 minutes") && bench.hasLogged("start `apus mesh authority`"))
            try await bench.pass(minutes: 30, step: 10, services: 1)
            #expect(bench.hasLogged("expired 10 minutes ago") && workload.part.certificate == first)
            _ = try await bench.authority(port: port)
            try await bench.pass(minutes: 1, services: 2)
            #expect(try await workload.certificate.expires > first.expires)
        }
    }

    @Test func `one available authority of several is enough`() async throws {
        try await IdentityBench.run { bench in
            let addresses = "127.0.0.1:\(try await freePorts(1)[0]), \(try await bench.authority().address)"
            for _ in 0..<4 { _ = try await bench.workload(addresses, .joinToken(bench.token())).certificate }
        }
    }

    @Test func `a revoked workload is not renewed`() async throws {
        try await IdentityBench.run { bench in
            let workload = try bench.workload(await bench.authority().address, .joinToken(await bench.token()))
            let first = try await workload.certificate
            try await bench.domain.revoke(namespace: "shop", account: "order")
            try await bench.pass(minutes: 35, step: 35, services: 2)
            #expect(workload.part.certificate == first && bench.hasLogged("was revoked"))
        }
    }

    @Test(arguments: [-10, 10, -45, 45])
    func `clock skew changes no renewal, and is logged beyond ten minutes`(minutes: Int) async throws {
        try await IdentityBench.run { bench in
            let workload = try bench.workload(await bench.authority().address, .joinToken(await bench.token())) {
                $0.clock = bench.clock(off: .seconds(60 * minutes))
            }
            let first = try await workload.certificate
            try await bench.pass(minutes: 26, step: 26, services: 2)
            #expect(workload.part.certificate == first)
            try await bench.pass(minutes: 8, step: 8, services: 2)
            #expect(workload.part.certificate != first)
            let warning = "clock is \(abs(minutes)) minutes \(minutes > 0 ? "ahead of" : "behind")"
            #expect(bench.hasLogged(warning) == (abs(minutes) > 10))
        }
    }

    @Test func `clock skew that prevents verifying the authority is reported`() async throws {
        try await IdentityBench.run(nil) { bench in
            let ahead = bench.clock(off: .seconds(3 * 86_400))
            try await TrustDomain(store: bench.store, clock: ahead).create(folder: bench.directory)
            _ = try bench.workload(await bench.authority { $0.clock = ahead }.address, .joinToken(await bench.token()))
            try await eventually { bench.hasLogged("clock is 3 days behind") }
        }
    }

    @Test func `a token is not shown to the authority of another trust domain`() async throws {
        try await IdentityBench.run { ours in
            try await IdentityBench.run { theirs in
                await expectFailure(.refused, saying: "another trust domain") {
                    try await ours.workload(theirs.authority().address, .joinToken(ours.token())).certificate
                }
                #expect(!theirs.hasLogged("refused"))
            }
        }
    }

    @Test func `a workload cannot pose as the authority`() async throws {
        try await IdentityBench.run { bench in
            let held = try await bench.workload(bench.authority().address, .joinToken(bench.token())).certificate
            var settings = GRPCServerSettings()
            settings.tls = .makeServerConfiguration(
                certificateChain: try held.chain.map { .certificate(try NIOSSLCertificate(bytes: $0, format: .der)) },
                privateKey: .privateKey(try NIOSSLPrivateKey(bytes: held.key, format: .der)))
            let (wasAsked, now) = (Locked(false), bench.clock().seconds)
            let service = GRPCService(AuthorityProtocol.service) { service in
                service.unary(raw: "Bundle") { _, _ in
                    try AuthorityProtocol.encode(AuthorityProtocol.Bundle(roots: held.roots.map { Data($0) }, now: now))
                }
                service.unary(raw: "Issue") { request, _ in
                    wasAsked.withLock { $0 = true }
                    return request
                }
            }
            let server = bench.start(GRPCServer(services: [service], settings: settings, logger: bench.logger)).part
            _ = try bench.workload("127.0.0.1:\(await server.boundAddress.port ?? 0)", .joinToken(await bench.token()))
            try await eventually { bench.hasLogged("cannot be verified") }
            #expect(!wasAsked.withLock { $0 })
        }
    }

    @Test func `a Unix user has the identity of its rule for as long as the rule exists`() async throws {
        try await IdentityBench.run { bench in
            let (socket, user) = (bench.files.file("run/a.sock"), geteuid())
            _ = try await bench.authority { $0.socket = socket }
            try await bench.domain.allow(user: user + 1, namespace: "shop", account: "other")
            await expectFailure(.refused, saying: "apus mesh allow-user \(user) ") {
                try await bench.workload("unix:\(socket)", .unixUser).certificate
            }
            try await bench.domain.allow(user: user, namespace: "shop", account: "cart")
            let workload = try bench.workload("unix:\(socket)", .unixUser)
            let first = try await workload.certificate
            #expect(first.id.account == "cart")
            #expect(try await bench.domain.deny(user: user))
            try await bench.pass(minutes: 35, step: 35, services: 2)
            #expect(workload.part.certificate == first)
        }
    }

    @Test func `a service account is reviewed each time, and its certificate suffices while Kubernetes is down`()
        async throws
    {
        try await IdentityBench.run { bench in
            let (isAway, token, bundle) = (
                Locked(false), PrivateFile(bench.files.file("token")), bench.files.file("roots")
            )
            let address = try await bench.authority {
                $0.serviceAccounts = { token in
                    guard !isAway.withLock({ $0 }) else { throw CoordinationError(.unavailable, "away") }
                    return token == "good" ? ("shop", "payment") : nil
                }
            }.address
            try PrivateFile(bundle).write(Data((await bench.domain.status()?.bundle ?? "").utf8))
            try token.write(Data("good\n".utf8))
            let workload = try bench.workload(address, .serviceAccount(tokenFile: token.path)) {
                $0.bundleFile = bundle
            }
            let first = try await workload.certificate
            #expect(first.id.account == "payment")
            try token.write(Data("bad".utf8))
            try await bench.pass(minutes: 35, step: 35, services: 2)
            #expect(workload.part.certificate == first && bench.hasLogged("Kubernetes does not accept"))
            isAway.withLock { $0 = true }
            try await bench.pass(minutes: 1, services: 2)
            #expect(workload.part.certificate != first)
        }
    }

    @Test func `settings that cannot work are rejected immediately`() async throws {
        let files = try TemporaryDirectory()
        let token = JoinToken(secret: Secrets.newToken(), pins: [Secrets.newToken()]).text
        try PrivateFile(files.file("identity.json")).write(Data("{".utf8))
        let cases: [(IdentitySettings, String)] = [
            (.init(authority: "nowhere", proof: .joinToken(token)), "neither host:port"),
            (.init(authority: "https://a:1", proof: .joinToken(token)), "neither host:port"),
            (.init(proof: .joinToken(String(token.dropLast(4)))), "truncated"), (.init(proof: .unixUser), "unix:path"),
            (.init(proof: .serviceAccount(tokenFile: files.file("token"))), "bundle file"),
            (.init(proof: .joinToken(token), bundleFile: files.file("identity.json")), "no certificates"),
            (.init(proof: .joinToken(token), bundleFile: files.path), "not a file"),
            (.init(proof: .savedCertificate, folder: files.path), "has no certificate"),
        ]
        for (settings, text) in cases { await expectFailure(.invalid, saying: text) { try WorkloadIdentity(settings) } }
    }

    @Test func `settings come from the environment`() throws {
        let files = try TemporaryDirectory()
        try PrivateFile(files.file("token")).write(Data("\u{FEFF}abc\r\n".utf8))
        #expect(try IdentitySettings(environment: ["APUS_MESH_TOKEN": ""]) == nil)
        #expect(
            try IdentitySettings(environment: ["APUS_MESH_TOKEN_FILE": files.file("token")])?.proof == .joinToken("abc")
        )
        #expect(try IdentitySettings(environment: ["APUS_MESH_AUTHORITY": "unix:/a"])?.proof == .unixUser)
        #expect(throws: IdentityError.self) {
            try IdentitySettings(environment: ["APUS_MESH_TOKEN": "a", "APUS_MESH_SERVICE_ACCOUNT_FILE": "b"])
        }
    }
}
