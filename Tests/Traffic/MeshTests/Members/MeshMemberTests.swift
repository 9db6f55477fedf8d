import ApusCoordination
import ApusHosting
import ApusIdentity
import ApusMesh
import ApusPrimitives
import ApusRPC
import Foundation
import TestSupport
import TestTiers
import Testing

struct MeshMemberTests {
    private static let wires = [RPCWire.rest, .jsonRPC, .frames, .grpc, .netRPC]

    private static func policy(_ kind: String, _ spec: String) -> String {
        "apiVersion: security.istio.io/v1\nkind: \(kind)\nmetadata: {name: bank}\nspec: \(spec)\n"
    }

    private static let permissive = policy("PeerAuthentication", "{mtls: {mode: PERMISSIVE}}")
    private static let strict = policy("PeerAuthentication", "{mtls: {mode: STRICT}}")

    /// Returns the response, or the text of the problem, since net/rpc has no status.
    private func ask(
        _ client: ServiceClient, by wire: RPCWire, _ method: RPCMethod<String, String> = JoinedHosts.who,
        of service: String = "bank"
    ) async throws -> String {
        do {
            return try await client.call(method, "?", of: service, by: wire)
        } catch let problem as Problem {
            return "\(problem.status) \(problem.detail ?? "")"
        }
    }

    @Test func `on every protocol a handler has the client's address and the host's date format`() async throws {
        try await JoinedHosts.run(policy: Self.permissive) { mesh, _ in
            let teller = try await mesh.client(mesh.member("teller"))
            for wire in Self.wires {
                #expect(try await ask(teller, by: wire, JoinedHosts.rules) == "127.0.0.1 true", "\(wire)")
            }
        }
    }

    @Test func `on every protocol a handler knows its caller, and plaintext is allowed unless the policy is strict`()
        async throws
    {
        try await JoinedHosts.run(policy: Self.permissive) { mesh, _ in
            let (teller, stranger) = (try await mesh.client(mesh.member("teller")), try await mesh.client(nil))
            for wire in Self.wires {
                #expect(try await ask(teller, by: wire) == JoinedHosts.id("teller"), "\(wire)")
                #expect(try await ask(stranger, by: wire) == "nobody", "\(wire)")
            }
            try Self.strict.write(toFile: mesh.files.file("policy.yaml"), atomically: true, encoding: .utf8)
            try await eventually { try await ask(stranger, by: .rest).hasPrefix("403") }
            for wire in Self.wires {
                #expect(try await ask(teller, by: wire) == JoinedHosts.id("teller"), "\(wire)")
                #expect(try await ask(stranger, by: wire).contains("requires mutual TLS"), "\(wire)")
            }
            #expect(try await stranger.send(ServiceRequest("GET", "/readyz"), to: "bank").status == 200)
            #expect(try await stranger.send(ServiceRequest("POST", "/metrics"), to: "bank").status == 403)
        }
    }

    @Test func `on every protocol the policy says who may call which method`() async throws {
        let rule = "{from: [{source: {principals: ['*/sa/teller']}}], to: [{operation: {paths: [/Bank/Who]}}]}"
        try await JoinedHosts.run(policy: Self.policy("AuthorizationPolicy", "{rules: [\(rule)]}")) { mesh, _ in
            let teller = try await mesh.client(mesh.member("teller"))
            let thief = try await mesh.client(mesh.member("thief"))
            for wire in Self.wires {
                // By HTTP, all methods of JSON-RPC have the path /rpc.
                #expect(try await (ask(teller, by: wire) == JoinedHosts.id("teller")) == (wire != .jsonRPC), "\(wire)")
                #expect(try await ask(teller, by: wire, JoinedHosts.rob).contains("access denied"), "\(wire)")
                #expect(try await ask(thief, by: wire).contains("access denied"), "\(wire)")
            }
            #expect(mesh.hasLogged("AuthorizationPolicy default/bank"))
        }
    }

    @Test(arguments: [
        "{action: DENY, rules: [{to: [{operation: {paths: ['/internal/*']}}]}]}",
        "{action: DENY, rules: [{to: [{operation: {paths: [/Bank/Rob]}}]}]}",
        "{rules: [{to: [{operation: {notPaths: ['/internal/*']}}]}]}",
    ])
    func `a rule on the REST path of a method holds on every protocol`(spec: String) async throws {
        try await JoinedHosts.run(policy: Self.policy("AuthorizationPolicy", spec)) { mesh, _ in
            let thief = try await mesh.client(mesh.member("thief"))
            for wire in Self.wires {
                #expect(try await ask(thief, by: wire, JoinedHosts.rob).contains("access denied"), "\(wire)")
                #expect(try await ask(thief, by: wire) == JoinedHosts.id("thief"), "\(wire)")
            }
        }
    }

    @Test func `no spelling of a path bypasses a rule`() async throws {
        let spec = "{action: DENY, rules: [{to: [{operation: {paths: [/vault, '/vault/*']}}]}]}"
        try await JoinedHosts.run(policy: Self.policy("AuthorizationPolicy", spec)) { mesh, _ in
            let thief = try await mesh.client(mesh.member("thief"))
            for path in [
                "/vault", "/vault/", "//vault", "/%76ault", "/vault?x", "/x/../vault", "/vault/../x", "/vault/./..",
            ] {
                let status = try await thief.send(ServiceRequest("GET", path), to: "bank").status
                #expect([400, 403, 404].contains(status), "\(path)")
            }
        }
    }

    @Test func `nothing is sent to an instance that is registered with the identity of another service`() async throws {
        try await JoinedHosts.run(policy: Self.permissive) { mesh, _ in
            var mint = try #require(mesh.directory.instances(of: "bank").first)
            mint.service = "mint"
            try await mesh.store.put(mint.key, Bytes(try JSONEncoder().encode(mint)))
            try await eventually { !mesh.directory.instances(of: "mint").isEmpty }
            let teller = try await mesh.client(mesh.member("teller"))
            for wire in Self.wires { #expect(try await ask(teller, by: wire, of: "mint").hasPrefix("50"), "\(wire)") }
        }
    }

    @Test func `nothing is sent to a workload that is not the registered one, or of another authority`() async throws {
        try await JoinedHosts.run(policy: Self.permissive) { mesh, _ in
            var mint = try #require(mesh.directory.instances(of: "bank").first)
            (mint.service, mint.metadata["mesh.id"]) = ("mint", JoinedHosts.id("mint"))
            try await mesh.store.put(mint.key, Bytes(try JSONEncoder().encode(mint)))
            try await eventually { !mesh.directory.instances(of: "mint").isEmpty }
            let foreign = MeshAuthority(store: EmbeddedStore(), folder: mesh.files.file("foreign"))
            mesh.start(foreign)
            for wire in Self.wires {
                let teller = try await mesh.client(mesh.member("teller"))
                #expect(try await ask(teller, by: wire, of: "mint").hasPrefix("50"), "\(wire)")
                let forger = try await mesh.client(mesh.member("teller", of: foreign))
                #expect(try await ask(forger, by: wire).hasPrefix("50"), "\(wire)")
            }
            #expect(
                mesh.hasLogged(
                    "the registry names \(JoinedHosts.id("mint")), but the peer is \(JoinedHosts.id("bank"))"))
        }
    }

    @Test func `a certificate of another namespace, or a missing proof, is reported`() async throws {
        try await JoinedHosts.run(policy: Self.permissive) { mesh, _ in
            let misplaced = await #expect(throws: MeshError.self) {
                try await mesh.member("bank", namespace: "prod").run()
            }
            #expect(misplaced?.description.contains("runs in the namespace default") == true)
            let unproven = #expect(throws: MeshError.self) {
                try MeshMember("bank", store: mesh.store, environment: [:])
            }
            #expect(unproven?.description.contains("APUS_MESH_TOKEN") == true)
        }
    }

    /// This test runs in real time, since TLS reads the machine's clock.
    @Test(.tags(.prove), .timeLimit(.minutes(5)))
    func `connections under load outlive their certificates and the root without a failed call`() async throws {
        try await JoinedHosts.run(policy: Self.strict, life: .seconds(12)) { mesh, _ in
            let member = mesh.member("teller")
            let teller = try await mesh.client(member)
            let first = try #require(member.identity.certificate)
            try await TrustDomain(store: mesh.store).rotateRoot(folder: mesh.files.file("keys"))
            try await eventually(within: .seconds(240)) {
                // net/rpc cannot say that a connection is about to end.
                try await withThrowingTaskGroup(of: String.self) { group in
                    for wire in [RPCWire.rest, .frames, .grpc] { group.addTask { try await ask(teller, by: wire) } }
                    for try await answer in group { try #require(answer == JoinedHosts.id("teller")) }
                }
                guard Search.isWhole else { return Date() > first.expires + 1 }
                return member.identity.certificate?.roots.contains(first.roots[0]) == false
            }
        }
    }
}
