import ApusTesting
import ArgumentParser
import Foundation
import TestSupport
import Testing

@testable import ApusApp

/// The verdicts on declarations, and the file.
struct ContractTests {
    private struct Version: Sendable {
        var application = "shop"
        var component = "orders"
        var steps = [["hold"], ["confirm"]]
        var hasUndo = true
        var saga = "book"
        var workflow = "loan"
        var method = RPCMethod<Int, Int>("Orders.Get", .idempotent, rest: "GET /orders/{id}")
        var audience: Audience? = .users
        var route = "/files/{name}"
        var routeAudience: Audience = .users
        var events = ["placed"]
        var jobs = ["sweep"]
        var setting: Setting<Duration>? = Setting("wait", default: .seconds(5), in: .seconds(1)...(.seconds(90)))
        var migrations = ["1", "2"]
    }

    @TaskLocal private static var version = Version()

    private enum Shop: App {
        static var name: String { version.application }
        static var components: [any Component.Type] { [Orders.self] }
    }

    private enum Orders: Component {
        static var name: String { version.component }
        static var subscriptions: [any AnyEvent] { version.events.map { Event<Int>($0) } }
        static var migrations: [SQLMigration] {
            version.migrations.map { SQLMigration($0, statements: ["CREATE TABLE t (id TEXT)"]) }
        }

        static func build(_ app: ComponentContext) throws {
            let body: SagaStep<Int>.Body = { _, _ in }
            let stages = version.steps.map { $0.map { SagaStep.task($0, body, undo: version.hasUndo ? body : nil) } }
            _ = app.saga(Saga(version.saga, stages: stages))
            let worker = try WorkflowWorker(database: app.database, owner: "w")
            worker.register(Workflow<Int, Int>(version.workflow) { input, _ in input })
            app.run([worker])
            if let audience = version.audience {
                app.expose(version.method, to: audience) { $0 }
            } else {
                app.serve(version.method) { $0 }
            }
            app.router(for: version.routeAudience).get(RouterPath(version.route)) { _, _ in "" }
            for event in version.events { app.on(Event<Int>(event)) { _, _ in } }
            for job in version.jobs { app.every(.seconds(1), job) {} }
            if let setting = version.setting { _ = app.setting(setting) }
        }
    }

    private enum Keyed: App {
        static var name: String { "keyed" }
        static var components: [any Component.Type] { [Notes.self] }
    }

    private enum Notes: Component {
        static let partitionKey: PartitionKey? = .user(tables: ["notes": "author"], local: ["rates"])

        static func build(_ app: ComponentContext) {
            app.expose(RPCMethod<Int, Int>("Notes.Add"), to: .users) { $0 }
        }
    }

    private func with<Value>(_ edit: (inout Version) -> Void, _ body: () async throws -> Value) async throws -> Value {
        var version = Version()
        edit(&version)
        return try await Self.$version.withValue(version) { try await body() }
    }

    private func changes(_ edit: (inout Version) -> Void) async throws -> [ContractChange] {
        try await with(edit) { try await AppContract.of(Shop.self) }.changes(since: AppContract.of(Shop.self))
    }

    private func expect(_ changes: [ContractChange], breaks text: String?, at place: SourceLocation = #_sourceLocation)
    {
        let broken = changes.filter { !$0.isCompatible }.map(\.message)
        #expect(!changes.isEmpty, sourceLocation: place)
        #expect(broken.count == (text == nil ? 0 : 1), "\(broken)", sourceLocation: place)
        if let text { #expect(broken.first?.contains(text) == true, "\(broken)", sourceLocation: place) }
    }

    @Test func `steps may be added, but not removed or reordered`() async throws {
        #expect(try await changes { _ in } == [])
        expect(try await changes { $0.steps = [["hold"], ["log", "confirm"], ["mail"]] }, breaks: nil)
        expect(try await changes { $0.steps.insert(["check"], at: 1) }, breaks: nil)
        expect(
            try await changes { $0.steps = [["hold"]] },
            breaks: "Unfinished `book` sagas need the step `confirm`. Keep it until they have ended.")
        expect(try await changes { $0.steps = [["confirm"], ["hold"]] }, breaks: "old order")
        expect(try await changes { $0.steps = [["hold", "confirm"]] }, breaks: "old order")
        #expect(try await changes { $0.hasUndo = false }.map(\.isCompatible) == [false, false])
    }

    @Test func `stored names must stay`() async throws {
        expect(try await changes { $0.application = "store" }, breaks: "Set `App.name`")
        expect(try await changes { $0.component = "sales" }, breaks: "The component `orders` was removed")
        expect(try await changes { $0.saga = "buy" }, breaks: "Unfinished `book` sagas")
        expect(try await changes { $0.workflow = "lend" }, breaks: "Unfinished `loan` workflows")
        expect(try await changes { $0.events = ["ordered"] }, breaks: "Undelivered `placed` events")
        expect(try await changes { $0.events.append("paid") }, breaks: nil)
        expect(try await changes { $0.jobs = ["clean"] }, breaks: "loses its schedule")
        expect(try await changes { $0.jobs = [] }, breaks: nil)
    }

    @Test func `the contract names the rules of an audience, and losing one needs a review`() async throws {
        let owners = Audience.users.where("owner or heir") { (_: Int) in true }
        let old = try await with({ $0.audience = owners }) { try await AppContract.of(Shop.self) }
        func changes(to audience: Audience) async throws -> [ContractChange] {
            try await with({ $0.audience = audience }) { try await AppContract.of(Shop.self) }.changes(since: old)
        }
        #expect(old.components[0].methods.map(\.audience) == ["users (owner or heir)"])
        expect(try await changes(to: owners.or(.scope("admin"))), breaks: nil)
        expect(try await changes(to: .users.where("owner") { (_: Int) in true }), breaks: "to `users (owner)`")
        for wider in [.users, .anyone, owners.or(.users)] {
            expect(try await changes(to: wider), breaks: "now admitted")
        }
    }

    @Test func `clients keep the places of their tokens, and the body of errors`() async throws {
        let old = try await AppContract.of(Forum.self)
        #expect(old.tokenPlaces == ["Authorization: Token", "cookie session", "header X-API-Key"])
        var new = old
        new.tokenPlaces?.removeLast()
        expect(new.changes(since: old), breaks: "`header X-API-Key`")
        expect(old.changes(since: new), breaks: nil)

        struct Terse: App {
            struct Failure: Codable { let message: String }

            static let components: [any Component.Type] = [Notes.self]
            static let errorFormat: ErrorFormat = .json { Failure(message: $0.title) }
        }
        let own = try await AppContract.of(Terse.self)
        var standard = own
        standard.errorBody = nil
        expect(own.changes(since: standard), breaks: "The body of errors changed from `Problem`")
        var renamed = own
        renamed.types[0].fields?[0].name = "text"
        #expect(renamed.changes(since: own).contains { !$0.isCompatible && $0.message.contains("App.errorFormat") })
    }

    @Test func `existing clients keep their methods, routes and access`() async throws {
        let route = "GET /orders/{id}"
        expect(try await changes { $0.method = .init("Orders.Find", .idempotent, rest: route) }, breaks: "`Orders.Get`")
        expect(try await changes { $0.method = .init("Orders.Get", .idempotent) }, breaks: "at `GET /orders/{id}`")
        expect(try await changes { $0.method = .init("Orders.Get", rest: route) }, breaks: "effect")
        expect(try await changes { $0.method = .init("Orders.Get", .safe, rest: route) }, breaks: nil)
        expect(try await changes { $0.audience = .scope("admin") }, breaks: "`users` to `scope admin`")
        expect(try await changes { $0.audience = nil }, breaks: "`users` to `internal`")
        expect(try await changes { $0.audience = .anyone }, breaks: nil)
        expect(try await changes { $0.route = "/documents/{name}" }, breaks: "`GET /files/{name}`")
        expect(try await changes { $0.route = "/files/{id}" }, breaks: nil)
        expect(try await changes { $0.routeAudience = .scope("admin") }, breaks: "`users` to `scope admin`")
        expect(try await changes { $0.routeAudience = .anyone }, breaks: nil)
    }

    @Test func `a change from a scope to users is incompatible, because machines lose access`() async throws {
        let edits: [(inout Version) -> Void] = [
            { $0.audience = .scope("sync") }, { $0.routeAudience = .scope("sync") },
        ]
        for edit in edits {
            let scoped = try await with(edit) { try await AppContract.of(Shop.self) }
            expect(try await AppContract.of(Shop.self).changes(since: scoped), breaks: "`scope sync` to `users`")
        }
    }

    @Test func `a setting must admit its stored value`() async throws {
        func setting(_ key: String, upTo seconds: Int) -> Setting<Duration> {
            Setting(key, default: .seconds(5), in: .seconds(1)...(.seconds(seconds)))
        }
        expect(try await changes { $0.setting = setting("wait", upTo: 600) }, breaks: nil)
        expect(try await changes { $0.setting = Setting("wait", default: .zero) }, breaks: nil)
        expect(try await changes { $0.setting = nil }, breaks: nil)
        expect(try await changes { $0.setting = setting("wait", upTo: 9) }, breaks: "may no longer apply")
        expect(try await changes { $0.setting = setting("pause", upTo: 90) }, breaks: "Keep the old key")
    }

    @Test func `migrations may only be appended`() async throws {
        expect(try await changes { $0.migrations = ["1", "2", "3"] }, breaks: nil)
        expect(try await changes { $0.migrations = ["2"] }, breaks: "migration `1` of `orders`. Keep it")
        expect(try await changes { $0.migrations = ["2", "1"] }, breaks: "Keep the order")
        expect(try await changes { $0.migrations = ["1", "3", "2"] }, breaks: "Keep the order")

        let old = try await AppContract.of(Shop.self)
        var new = old
        new.components[0].migrations[0].checksum = "other"
        expect(new.changes(since: old), breaks: "was edited")
        new = old
        new.components[0].migrations.append(.init(name: "3", group: "main", compatibility: "breaking"))
        expect(new.changes(since: old), breaks: "no rollback")
        new.components[0].migrations[2].group = "apus.workflows"
        expect(new.changes(since: old), breaks: nil)
    }

    @Test func `a former name continues an event until it is dropped`() async throws {
        let old = try await AppContract.of(Shop.self)
        var renamed = old
        renamed.components[0].events = [.init(name: "ordered", type: "Int", formerNames: ["placed"])]
        expect(renamed.changes(since: old), breaks: nil)
        var reordered = renamed
        reordered.components[0].events = [.init(name: "bought", type: "Int", formerNames: ["ordered", "placed"])]
        expect(reordered.changes(since: renamed), breaks: "Keep the oldest name first")
        var dropped = renamed
        dropped.components[0].events[0].formerNames = nil
        expect(dropped.changes(since: renamed), breaks: "Undelivered `placed` events")
    }

    @Test func `a partition key may only gain tables`() async throws {
        let old = try await AppContract.of(Keyed.self)
        #expect(old.components[0].methods.map(\.name) == ["Notes.Add"])
        func changes(_ edit: (inout AppContract.Key?) -> Void) -> [ContractChange] {
            var new = old
            edit(&new.components[0].partitionKey)
            return new.changes(since: old)
        }
        expect(changes { $0?.tables.append(.init(name: "tags", column: "author")) }, breaks: nil)
        expect(changes { $0?.tables[0].column = "id" }, breaks: "placed by the column `author`")
        expect(changes { $0?.kind = "input" }, breaks: "partition key `user`")
        var unpartitioned = old
        unpartitioned.components[0].partitionKey = nil
        expect(old.changes(since: unpartitioned), breaks: "new partition key")
        var joined = old
        joined.components.append(old.components[0])
        joined.components[1].name = "tags"
        expect(joined.changes(since: old), breaks: "reshard --to 1")
    }

    private func failure(_ body: () async throws -> Void) async -> String {
        do { try await body() } catch { return "\(error)" }
        return ""
    }

    @Test func `the command needs a flag for an incompatible change, and the check fails for any`() async throws {
        let directory = try TemporaryDirectory()
        let file = directory.file("contract.json")
        func run(_ flags: String...) async throws { try await ContractCommand<Shop>.parse([file] + flags).run() }
        func check() async -> String {
            await failure { try await Shop.checkContract(testFile: directory.file("Tests/ShopTests/A.swift")) }
        }
        try Data().write(to: URL(filePath: directory.file("Package.swift")))
        #expect(await check().hasPrefix("\(file) does not exist"))
        try await run()
        #expect(await check() == "")

        try await with({ $0.steps.append(["mail"]) }) {
            #expect(await check().contains("Update the file with `swift run AppTests contract`"))
            try await run()
            #expect(await check() == "")
        }
        #expect(await failure { try await run() }.contains("was not updated"))
        #expect(await check().contains("Incompatible changes:\n- Unfinished `book` sagas need the step `mail`."))
        try await run("--accept")
        #expect(await check() == "")
    }

    @Test func `a file that cannot be trusted is neither compared nor replaced`() async throws {
        let directory = try TemporaryDirectory()
        let file = directory.file("contract.json")
        try await AppContract.of(Shop.self).write(to: file)
        let text = try String(contentsOfFile: file, encoding: .utf8)
        #expect(text.contains("\n" + #"            {"name": "hold", "compensates": true},"# + "\n"))
        try Data(("\u{FEFF}" + text.replacing("\n", with: "\r\n")).utf8).write(to: URL(filePath: file))
        try await Shop.checkContract(at: file)

        for (content, message) in [
            ("", "not a valid contract"), (String(text.prefix(200)), "not a valid contract"),
            (text.replacing("\"sagas\"", with: "\"sages\""), "not a valid contract"),
            ("{\r\n<<<<<<< HEAD\r\n", "merge conflict"), (#"{"format": 2, "other": 1}"#, "upgrade Apus"),
        ] {
            try Data(content.utf8).write(to: URL(filePath: file))
            #expect(await failure { try await Shop.checkContract(at: file) }.contains(message))
            #expect(
                await failure { try await ContractCommand<Shop>.parse([file, "--accept"]).run() }.contains(message))
            #expect(try String(contentsOfFile: file, encoding: .utf8) == content)
        }
        #expect(await failure { try await Shop.checkContract(at: directory.path) }.contains("cannot read"))
    }
}
