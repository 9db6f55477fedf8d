import ApusCoordination
import ApusEtcd
import ApusKV
import ApusPrimitives
import Foundation
import TestSupport
import TestTiers
import Testing

/// `apus ctl snapshot restore` with `--bump-revision`, and its default.
@Suite(.tags(.system), .timeLimit(.minutes(3))) struct RevisionBumpTests {
    private let server: EtcdServer
    private let apus: String
    private var member: EtcdProcess { server.members[0] }
    private var backup: String { server.folder.file("backup.db") }

    init() async throws {
        server = try await EtcdServer(.apus())
        apus = try BuiltProgram.url("apus").path
    }

    private func save() async throws {
        try await ForeignProgram([
            try EtcdProgram.etcdctl().path, "--endpoints", member.clientURL, "snapshot", "save", backup,
        ]).run()
    }

    /// Replaces the member's data with the backup.
    private func restore(_ flags: String...) async throws {
        try await member.kill()
        try FileManager.default.removeItem(atPath: member.dataPath)
        let words = [
            apus, "ctl", "snapshot", "restore", backup, "--data-dir", member.dataPath, "--name", member.name,
            "--initial-cluster", "\(member.name)=\(member.peerURL)", "--initial-advertise-peer-urls", member.peerURL,
        ]
        try await ForeignProgram(words + flags).run()
        try member.start()
        try await member.waitUntilReady()
    }

    private func withStore(_ body: @Sendable (EtcdStore) async throws -> Void) async throws {
        var settings = EtcdClientSettings()
        (settings.callTimeout, settings.unreachableTimeout, settings.watchRetryTimeout) = (
            .seconds(60), .seconds(60), .seconds(60)
        )
        try await EtcdStore.with(server.endpoints, settings: settings, logger: ServicesOverEtcdTests.quiet, body)
    }

    @Test func `a bump keeps the keys, and ends the watches that have seen lost changes`() async throws {
        try await withStore { store in
            let saved = try await store.put("a", "saved")
            try await save()
            var batches = try await store.watch(.key("a")).makeAsyncIterator()
            try await store.put("a", "lost")
            _ = try await batches.next()
            try await restore("--bump-revision", "1000", "--mark-compacted=true", "--initial-memory-map-size=1")
            let error = await #expect(throws: CoordinationError.self) { _ = try await batches.next() }
            #expect(error?.code == .compacted)
            let list = try await store.list(prefix: "a")
            #expect(list.revision == Revision(saved.rawValue + 1_000) && list.kvs.map(\.modRevision) == [saved])

            // No key has the bumped revision, but the next backup still does.
            try await save()
            try await restore()
            #expect(try await store.put("b", "") == list.revision.next)
        }
    }

    @Test func `by default, fencing tokens and settings do not go back`() async throws {
        try await withStore { store in
            let mutex = LockClient(store: store, holder: "test").mutex("ledger")
            let center = ConfigCenter(
                store: store, namespace: "order", defaults: ["limit": 1, "batch": 1],
                logger: ServicesOverEtcdTests.quiet)
            let following = Task { try await center.run() }
            defer { following.cancel() }
            try await center.set("limit", to: 2)
            try await save()
            try await center.set("limit", to: 3)
            // A key written by hand has no timestamp, so only the revision shows that it was lost.
            try await store.put("apus/config/order/batch", "3")
            let token = try await mutex.withLock { $0.token }
            try await eventually { try center.int("batch") == 3 }

            try await restore()
            #expect(try await mutex.withLock { $0.token }.number > token.number)
            try await store.put("apus/config/order/marker", "seen")
            try await eventually { center.texts["marker"] == "seen" }
            #expect(try center.int("limit") == 3 && center.int("batch") == 3)
            try await center.set("limit", to: 4)
            try await eventually { try center.int("limit") == 4 }
        }
    }

    @Test func `a bump of 0 keeps the history, and invalid bumps create nothing`() async throws {
        try await withStore { store in
            let first = try await store.put("apus/a", "1")
            let last = try await store.put("apus/a", "2")
            try await save()
            for (flags, status) in [
                (["--bump-revision=5"], 128), (["--mark-compacted"], 128), (["--bump-revision=-1"], 1),
                (["--bump-revision=0", "--mark-compacted"], 128),
                (["--bump-revision=\(Int64.max)", "--mark-compacted"], 1),
            ] as [([String], Int32)] {
                let words = [apus, "ctl", "snapshot", "restore", backup, "--data-dir", server.folder.file("new")]
                let outcome = try await ForeignProgram(words + flags).outcome()
                #expect(outcome.status == status && outcome.output.contains("bump"), "\(flags): \(outcome)")
            }
            #expect(!FileManager.default.fileExists(atPath: server.folder.file("new")))
            try await restore("--bump-revision=0")
            let old = try await store.range(RangeRequest(.key("apus/a"), revision: first))
            #expect(old.revision == last && old.kvs.map(\.value) == ["1"])
        }
    }
}
