import ApusConfig
import ApusCoordination
import ApusPrimitives
import Foundation
import TestSupport
import Testing

@Suite struct PermissionTests {
    let bench: ConfigBench
    var admin: ConfigAccess { bench.admin }

    init() async throws { bench = try await ConfigBench() }

    private func access(_ permission: ConfigPermission) async throws -> ConfigAccess {
        bench.manager.access(token: try await admin.grant([permission], in: "default", to: "\(permission)er"))
    }

    @Test func `one edits, another publishes, and a third only reads`() async throws {
        let (reader, editor, publisher) = try await (access(.read), access(.edit), access(.publish))
        #expect(
            await configError { try await reader.saveDraft("a: 1", of: .yaml) }?.message
                == "reader has no permission to edit in namespace default")
        try await editor.saveDraft("a: 1", of: .yaml)
        #expect(await configError { try await editor.publishDraft(of: .yaml) }?.code == .denied)
        #expect(await configError { try await publisher.publish("a: 2", to: .yaml) }?.code == .denied)
        #expect(
            await configError { try await publisher.grant([.edit], in: "default", to: "publisher") }?.code == .denied)
        try await publisher.publishDraft(of: .yaml)
        #expect(try await reader.history(of: .yaml).map(\.author) == ["publisher"])
    }

    @Test func `a namespace is open until its first grant, and stays closed after the last is revoked`() async throws {
        let anybody = bench.manager.access(token: nil)
        try await anybody.publish("a: 1", to: .yaml)
        let token = try #require(try await admin.grant([.read], in: "default", to: "bob"))
        #expect(try await !bench.everythingStored().contains(token))
        try await admin.revoke("bob", in: "default")
        #expect(await configError { try bench.manager.access(token: token).file(.yaml) }?.code == .unauthenticated)
        #expect(try anybody.list().isEmpty && anybody.may(.edit, in: "other"))
        try await admin.open(namespace: "default")
        #expect(try anybody.scopes() == [.order])
        try await bench.store.put("apus/config/.access", "{")
        try await bench.manager.refresh()
        #expect(!anybody.may(.read, in: "default"))
    }

    @Test func `a secret is in no key, snapshot, diff, error or log, and needs a token and a key`() async throws {
        let folder = try TemporaryDirectory()
        try await admin.publish("name: hunter-1", to: .yaml)
        try await admin.saveDraft("name: hunter-2", of: .yaml)
        try await admin.publish("name: hunter-2", to: .yaml, secret: true)
        try await admin.publish("name: hunter-3\nlimit: hunter-3", to: .yaml)
        let (center, keyless) = (
            bench.center(.order, .init(snapshotFolder: folder.path, keyring: bench.keyring)), bench.center()
        )
        try await running([center, keyless]) {
            try await eventually { bench.log.contains("the secret is not a int") && bench.log.contains("no key opens") }
        }
        #expect(try [center.string("name"), keyless.string("name")] == ["hunter-3", "none"])
        let shown: [String] = try await [
            bench.everythingStored(), bench.log, String(contentsOfFile: folder.file("order.json"), encoding: .utf8),
            "\(admin.diff(.yaml, from: 2, to: 3))", "\(admin.files(in: .order))",
            "\([configError { try await admin.publish("name: \"hunter-4", to: .yaml) }])",
        ]
        #expect(!shown.joined().contains("hunter-"))
        #expect(await configError { try bench.manager.access(token: nil).file(.yaml) }?.code == .unauthenticated)
        #expect(
            await configError { try await bench.manager.access(token: nil).delete(.yaml) }?.code == .unauthenticated)
    }

    @Test func `after a rotation the old key still decrypts, and the new one encrypts`() async throws {
        let (old, new) = (ConfigKeyring.newKey(), ConfigKeyring.newKey())
        func admin(_ keys: String...) async throws -> ConfigAccess {
            let manager = ConfigManager(
                store: bench.store, keyring: try ConfigKeyring(keys: keys), logger: bench.logger)
            try await manager.refresh()
            return manager.administrator("ada")
        }
        try await admin(old).publish("a: 1", to: .yaml, secret: true)
        #expect(await configError { try await admin(new).file(.yaml) }?.code == .noKey)
        try await admin(new, old).rollback(.yaml, to: 1)
        #expect(try await admin(new).file(.yaml)?.text == "a: 1")
    }
}
