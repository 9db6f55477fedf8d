import ApusConfig
import ApusCoordination
import ApusKV
import ApusPrimitives
import TestSupport
import Testing

@Suite struct PublishingTests {
    let bench: ConfigBench
    var admin: ConfigAccess { bench.admin }

    init() async throws { bench = try await ConfigBench() }

    @Test func `a draft is seen only once published, and not over a newer version`() async throws {
        try await admin.saveDraft("limit: 2", of: .yaml)
        #expect(try admin.file(.yaml) == nil)
        #expect(try await admin.diffDraft(of: .yaml).map(\.new) == ["2"])
        #expect(try await admin.publishDraft(of: .yaml) == 1)
        #expect(try await admin.draft(of: .yaml) == nil)
        try await admin.saveDraft("limit: 3", of: .yaml)
        try await admin.publish("limit: 4", to: .yaml)
        try await admin.saveDraft("limit: 5", of: .yaml)
        #expect(await configError { try await admin.publishDraft(of: .yaml) }?.code == .conflict)
        for write in [ConfigWrite(expecting: 1), ConfigWrite(expecting: 0), ConfigWrite(expectingMD5: "00")] {
            #expect(await configError { try await admin.publish("limit: 6", to: .yaml, write) }?.code == .conflict)
        }
        #expect(try admin.file(.yaml)?.text == "limit: 4")
    }

    @Test func `history says who and why, and a rollback brings a deleted file back`() async throws {
        let path = ConfigPath(.order, "motd")
        try await admin.publish("a\nb\n", to: path, ConfigWrite(note: "first"))
        try await admin.publish("a\nx\nb\n", to: path)
        try await admin.delete(path)
        #expect(try admin.list().isEmpty)
        #expect(try await admin.rollback(path, to: 1) == 4)
        #expect(try admin.file(path)?.text == "a\nb\n")
        #expect(try await admin.diff(path, from: 1, to: 2).map { [$0.key, $0.old, $0.new] } == [["line 2", nil, "x"]])
        let history = try await admin.history(of: path)
        #expect(history.map(\.action) == [.rollback, .delete, .publish, .publish])
        #expect(history.last?.author == "ada" && history.last?.note == "first")
        #expect(try await Set(admin.audit(of: "default")) == Set(history))
    }

    @Test func `versions and audit records are kept up to their bounds`() async throws {
        for version in 1...102 { try await admin.publish("limit: \(version)", to: .yaml) }
        #expect(await configError { try await admin.rollback(.yaml, to: 2) }?.code == .notFound)
        for batch in 0..<99 {
            let puts = (0..<100).map {
                Operation.put(PutRequest(key: Bytes("apus/config-audit/default/0-\(batch)-\($0)"), value: ""))
            }
            _ = try await bench.store.txn(TxnRequest(success: puts))
        }
        try await admin.rollback(.yaml, to: 3)
        #expect(try await bench.store.list(prefix: "apus/config-audit/").count == ConfigAccess.keptAuditRecords)
    }

    @Test func `concurrent writers of single items lose none, and comments stay`() async throws {
        try await admin.publish("# why\na=1,\\\n 2\nb=2", to: .properties)
        try await admin.set("a", to: "é", in: .properties)
        try await admin.set("b", to: nil, in: .properties)
        #expect(try admin.file(.properties)?.text == "# why\na=\\u00E9\n")
        try await withThrowingDiscardingTaskGroup { group in
            for index in 0..<16 { group.addTask { try await admin.set("k\(index)", to: "v", in: .properties) } }
        }
        #expect(try admin.file(.properties)?.items.count == 17)
    }

    @Test(arguments: [
        ("limit: 101", "limit: must be a whole number in 1..100"), ("limt: 1", "limt: the schema has no such key"),
        ("wait: 5", "wait: must be a duration"), ("wait: 1m", "wait: must be a duration"),
        ("mode: x", "mode: must be one of a, b"),
        ("flags: {x: 2}", "flags.x: must be true or false"), ("limit: [1]", "limit[0]: must be a whole number"),
        ("apus.logLevel: loud", "apus.logLevel: must be one of"),
        ("apus.port: 1", "apus.port: a host has no such setting"),
        (#"apus.policy: '{"bulkhed": true}'"#, "apus.policy: "),
    ])
    func `a value that violates the schema is rejected before anything is stored`(line: String, message: String)
        async throws
    {
        try await admin.setSchema(
            ConfigSchema("limit: int 1..100\nwait: duration ..30s\nmode: one of a, b\nflags.*: bool\nhosts: list"),
            of: .order)
        try await admin.publish("limit: 100\nwait: 30s\nmode: b\nflags: {x: on}", to: .yaml)
        let before = try await bench.everythingStored()
        let error = await configError {
            try await admin.publish("hosts: [a]\n" + line, to: ConfigPath(.production, "a.yml"))
        }
        #expect(error?.description.hasPrefix("line 2: \(message)") == true)
        #expect(try await bench.everythingStored() == before)
    }

    @Test func `a schema must have known types, and fit what is published`() async throws {
        #expect(await configError { try ConfigSchema("a: int\nb: int 9..1") }?.line == 2)
        try await admin.publish("limit: many", to: .yaml)
        #expect(
            await configError { try await admin.setSchema(ConfigSchema(defaults: ConfigBench.defaults), of: .order) }?
                .key
                == "limit")
    }

    @Test func `a long poll ends at its change, or at its timeout`() async throws {
        let time = ManualTime()
        let other = ConfigManager(store: bench.store, time: time.source, logger: bench.logger)
        let reader = other.access(token: nil)
        #expect(throws: CoordinationError.self) { try reader.file(.yaml) }
        try await other.refresh()
        let probes = Locked(0)
        let probe: @Sendable (ConfigPath) throws -> ConfigFile? = { path in
            defer { probes.withLock { $0 += 1 } }
            return try reader.file(path)
        }
        async let changed = other.wait(upTo: .seconds(30)) { try probe(.yaml) }
        async let unchanged = other.wait(upTo: .seconds(30)) { try probe(.properties) }
        try await eventually { probes.withLock { $0 } >= 4 }
        try await admin.publish("limit: 2", to: .yaml)
        try await other.refresh()
        let found = try await changed
        time.advance(by: .seconds(30))
        let missing = try await unchanged
        #expect(found?.version == 1 && missing == nil)
    }

    @Test func `a paused lock holder resumes, and its writes are rejected`() async throws {
        // The clock of this client stands still, like that of a frozen process.
        let paused = LockClient(store: bench.store, holder: "paused", time: ManualTime().source, logger: bench.logger)
        let next = LockClient(store: bench.store, holder: "next", time: ManualTime().source, logger: bench.logger)
        let center = bench.center()
        let codes = Locked<[CoordinationError.Code]>([])
        try? await paused.mutex("tuner").withLock { stale in
            // An unstructured task is not cancelled when the lock is lost.
            try await Task {
                try await admin.publish("limit: 2", to: .yaml, ConfigWrite(fence: stale.token))
                for claim in try await bench.store.locks().flatMap(\.holders) {
                    try await bench.store.revokeLease(claim.lease)
                }
                _ = try await next.mutex("tuner").withLock {
                    try await admin.publish("limit: 3", to: .yaml, ConfigWrite(fence: $0.token))
                }
                let file = await #expect(throws: CoordinationError.self) {
                    try await admin.publish("limit: 4", to: .yaml, ConfigWrite(fence: stale.token))
                }
                let override = await #expect(throws: CoordinationError.self) {
                    try await center.set("limit", to: 5, fence: stale.token)
                }
                codes.withLock { $0 = [file, override].compactMap { $0?.code } }
            }.value
        }
        try await center.refresh()
        #expect(codes.withLock { $0 } == [.fenced, .fenced])
        #expect(try center.int("limit") == 3)
    }

    @Test func `an item is set for all profiles, and not under a mistyped key`() async throws {
        let profile = "#---\nspring.config.activate.on-profile=prod\nb=2\n"
        try await admin.publish("a=1\n" + profile, to: .properties)
        try await admin.set("b", to: "3", in: .properties)
        for key in ["a=5", "a ", ""] {
            #expect(await configError { try await admin.set(key, to: "", in: .properties) }?.code == .invalid)
        }
        #expect(try admin.file(.properties)?.text == "a=1\nb=3\n" + profile)
    }
}
