import ApusCoordination
import ApusPrimitives
import ApusTesting
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

@Suite(.serialized) struct StorageTests {
    struct Post: App {
        static let components: [any Component.Type] = [Letters.self, Carrier.self]
    }

    struct Letters: Component {
        static let storage: ComponentStorage = .adopted
        static let migrations: [SQLMigration] = Outbox.migrations + [Outbox.setAsideMigration]
        static let written = Event<String>("written")
        static let stamp = RPCMethod<String, Int>("Letters.Stamp")

        static func build(_ app: ComponentContext) {
            app.relayOutbox(of: app.database)
            let carrier = app.optionalPeer(Carrier.self)
            app.expose(stamp, to: .anyone) { try await carrier.call(Carrier.weigh, $0) }
        }
    }

    struct Carrier: Component {
        static let storage: ComponentStorage = .stateless
        static let subscriptions: [any AnyEvent] = [Letters.written]
        static let limit = Setting("limit", default: 1)
        static let weigh = RPCMethod<String, Int>("Carrier.Weigh", .safe)
        static let delivered = Locked<[String]>([])

        static func build(_ app: ComponentContext) {
            let center = app.settings([limit])
            app.expose(weigh, to: .anyone) { _ in SettingValues(center)[limit] }
            app.onMessages(Letters.written, maxBatchSize: 2) { messages in
                var errors: [Int: any Error] = [:]
                for (index, message) in messages.enumerated() {
                    let text = try Letters.written.payload(of: message)
                    if text == "lost" {
                        errors[index] = PoisonMessage("no such address")
                    } else {
                        delivered.withLock { $0.append(text) }
                    }
                }
                return errors
            }
        }
    }

    /// Declares whatever the test has chosen.
    struct Chosen: Component {
        @TaskLocal static var storage: ComponentStorage = .standard
        @TaskLocal static var migrations: [SQLMigration] = []
        @TaskLocal static var declaration: String = ""

        static func build(_ app: ComponentContext) {
            switch declaration {
            case "a step with a barrier": app.serve(StepMethod<Int>("Chosen.Hold"), { _, _ in }, undo: { _, _ in })
            case "a handler with an inbox": app.on(Letters.written) { _, _ in }
            case "the saga 'post'": _ = app.saga("post", of: Int.self, steps: [.task("wait", { _, _ in })])
            case "the job 'sort'": app.every(.seconds(60), "sort") {}
            case "a stream":
                app.stream("GET /letters", of: Letters.written, as: String.self, to: .anyone) { [.toEveryone($0)] }
            case "the key": _ = app.key
            case "a late setting":
                _ = app.settings([])
                _ = app.setting(Carrier.limit)
            default: break
            }
        }
    }

    @Test func `an adopted outbox reaches the batches of a stateless component`()
        async throws
    {
        let directory = try TemporaryDirectory()
        try await Post.runAssembled(in: directory) { app in
            try await app.contexts[0].database.transaction { sql in
                for text in ["a", "lost", "b"] { try sql.publish(Letters.written, text) }
            }
            let broker = try app.runtime.broker(of: ComponentInstance("carrier"))
            let group = Carrier.eventSubscriptions[0].group
            try await eventually { try await broker.status(of: group).deadLetters == 1 }
            try await eventually { Carrier.delivered.withLock { $0.sorted() } == ["a", "b"] }
            #expect(app.runtime.componentNames == ["letters", "carrier"])
        }
        #expect(!FileManager.default.fileExists(atPath: directory.file("data/carrier.db")))
        let data = try Post.dataSettings(from: AppVariables(["APUS_DATA": directory.file("data")]))
        try await AppSagaSource<Post>.parse([]).withSagaDatabases(in: data) { found in #expect(found.isEmpty) }
        try await Post.describe().resetData(in: data.directory, at: data.location)
        #expect(!FileManager.default.fileExists(atPath: directory.file("data/letters.db")))
    }

    @Test(arguments: [
        "a step with a barrier", "a handler with an inbox", "the saga 'post'", "the job 'sort'", "a stream",
    ])
    func `a declaration that needs the standard tables fails the start`(declaration: String) async throws {
        let kinds: [ComponentStorage] = [.stateless, .adopted]
        for storage in kinds {
            await expectAppError("has \(declaration), which needs the `storage` `.standard`") {
                try await Chosen.$storage.withValue(storage) {
                    try await Chosen.$declaration.withValue(declaration) {
                        try await SingleApp<Chosen>.runAssembled(in: TemporaryDirectory())
                    }
                }
            }
        }
    }

    @Test func `a stateless component cannot have the tables of sessions`() async {
        await expectAppError("is stateless, but has migrations") {
            try await Chosen.$storage.withValue(.stateless) {
                try await Chosen.$migrations.withValue(AuthStore.migrations) {
                    _ = try await SingleApp<Chosen>.describe()
                }
            }
        }
    }

    @Test func `a test has no tables that a real process lacks`() async throws {
        let built = try await Post.withBuiltComponents { $0 }
        await expectAppError("uses `once`") { _ = try await built[0].once("stamp", key: "1", for: 1) { _ in 1 } }
        let error = await #expect(throws: SQLError.self) { try await built[1].database.execute("SELECT 1") }
        #expect(error?.message == "carrier has no database")
    }

    @Test func `an optional peer is called, but not waited for`() async throws {
        let required = try await Post.withBuiltComponents { $0[0].parts.requiredPeers }
        #expect(required.isEmpty)
        try await Post.test { app in
            try await app.set(Carrier.limit, to: 5)
            let limit = try await app.call(Letters.stamp, "a")
            #expect(limit == 5)
        }
    }

    @Test func `a component without a key cannot read one`() async {
        await expectAppError("lacks `hasKey`") {
            try await Chosen.$declaration.withValue("the key") { _ = try await SingleApp<Chosen>.describe() }
        }
    }

    @Test func `no setting can follow the center of the settings`() async {
        await expectAppError("before `app.settings`") {
            try await Chosen.$declaration.withValue("a late setting") { _ = try await SingleApp<Chosen>.describe() }
        }
    }

    @Test(.tags(.linux), .enabled(if: ExplorationOptions.isSupported))
    func `an exploration changes the setting of a stateless component`() async throws {
        var options = ExplorationOptions(combinations: 0)
        options.faults = [.lostResponse]
        options.workers = 1
        try await Post.explore(options) { app in
            try await app.set(Carrier.limit, to: 5)
            _ = try? await app.call(Carrier.weigh, "a")
        } check: { app in
            let limit = try await app.call(Carrier.weigh, "a")
            #expect(limit == 5)
        }
    }
}
