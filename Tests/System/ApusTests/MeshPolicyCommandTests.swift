import ApusAuthorization
import ApusEtcd
import ApusMesh
import Foundation
import Logging
import TestSupport
import TestTiers
import Testing

struct MeshPolicyCommandTests {
    private let server: EtcdServer
    private let quiet = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }

    init() async throws { server = try await EtcdServer(.apus()) }

    private func mesh(_ words: String..., input: String = "") async throws -> (status: Int32, output: String) {
        let connection = ["--endpoints", server.endpointList, "--command-timeout", "60s"]
        return try await ForeignProgram([BuiltProgram.url("apus").path, "mesh"] + words + connection).outcome(
            input: input)
    }

    @Test func `the policies of the manual are applied, printed and deleted, and a wrong one stops all`() async throws {
        try #require(try await mesh("init", "--dir", server.folder.file("keys")).status == 0)
        let initial = try await mesh("get")
        let text = try PageSamples.blocks(of: "docs/guides/traffic/mesh-policy.md", from: "```yaml", to: "```").joined(
            separator: "\n---\n")
        let wrong = try await mesh("apply", "-", input: text.replacing("jwksUri", with: "jwksUrl"))
        #expect(wrong.status == 1 && wrong.output.contains("spec.jwtRules[0].jwksUrl"), "\(wrong)")
        #expect(try await mesh("get") == initial)
        #expect(
            try await mesh("apply", "-f", "-", input: text).output.hasPrefix(
                "AuthorizationPolicy shop/payment created\n"))
        let again = try await mesh("apply", "-", input: mesh("get").output)
        #expect(again.output.split(separator: "\n").allSatisfy { $0.hasSuffix(" unchanged") }, "\(again)")
        #expect(try await mesh("delete", "ap", "shop/payment") == (0, "AuthorizationPolicy shop/payment deleted\n"))
        #expect(try await mesh("get", "authorizationpolicy", "payment").status == 1)
        #expect(try await mesh("delete", "-", input: text).output.contains("nothing was deleted"))
    }

    @Test(.tags(.prove)) func `a new mesh is strict, and a permissive one stays so while a caller uses plaintext`()
        async throws
    {
        try #require(try await mesh("init", "--dir", server.folder.file("keys")).status == 0)
        #expect(try await mesh("get").output.contains("STRICT"))
        try #require(try await mesh("permissive").status == 0)
        let permissive = try await mesh("get")
        #expect(try await mesh("init", "--dir", server.folder.file("keys")).output.contains("unchanged"))
        try await EtcdStore.with(server.endpoints, logger: quiet) { store in
            let policy = PolicyGuard(workload: MeshWorkload(name: "cart"), source: .store(store), logger: quiet)
            let task = Task { try await policy.run() }
            defer { task.cancel() }
            try await policy.waitUntilLoaded()
            #expect(try await mesh("check").status == 0)
            _ = policy.check(MeshRequest(principal: nil, sourceAddress: "10.0.0.7", port: 80))
            try await eventually { try await mesh("check").status == 1 }
            let rejected = try await mesh("strict")
            #expect(
                rejected.status == 1 && rejected.output.contains("10.0.0.7 calls default/cart:80 in plaintext"),
                "\(rejected)")
            #expect(try await mesh("get") == permissive)
            #expect(try await mesh("strict", "--force").status == 0)
            try await eventually { !policy.acceptsClear(port: 80) }
            #expect(try await mesh("permissive").status == 0)
            try await eventually { policy.acceptsClear(port: 80) }
        }
    }
}
