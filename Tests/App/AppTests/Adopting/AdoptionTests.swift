import ApusChannels
import ApusTesting
import TestSupport
import Testing

@testable import ApusApp

/// A service has stored its data with the plain libraries, and then becomes a component.
struct AdoptionTests {
    static let paid = Event<String>("paid")
    static let formerGroup = ConsumerGroup("order-worker", topic: "paid")
    static let formerMigrations: [SQLMigration] =
        Plain.migrations + SagaCoordinator.migrations + Outbox.migrations + Inbox.migrations

    /// Its first step has no barrier.
    static func formerSaga(on database: any SQLDatabase, pay: @escaping @Sendable () async throws -> Void)
        -> Saga<String>
    {
        let hold = SagaStep<String>(
            "hold", action: { _, _ in try await database.transaction { try $0.note("held") } },
            compensation: { _, _ in try await database.transaction { try $0.note("released") } })
        return Saga("order", steps: [hold, SagaStep<String>("pay", action: { _, _ in try await pay() })])
    }

    struct Plain: Journaling {
        static let name = "orders"

        static func build(_ app: ComponentContext) {}
    }

    struct Resuming: Component {
        static let name = "orders"
        static let migrations = AdoptionTests.formerMigrations
        static let adoptedSagas = ["order"]

        static func build(_ app: ComponentContext) {
            _ = app.saga(AdoptionTests.formerSaga(on: app.database) { throw SagaAbort("declined") })
        }
    }

    struct Rewritten: Journaling {
        static let adoptedSagas = ["order"]

        static func build(_ app: ComponentContext) {
            let hold = SagaStep<String>.transaction("hold", { try $1.note($0) }, undo: { _, _ in })
            _ = app.saga("order", of: String.self, steps: [hold])
        }
    }

    struct Undeclared: Journaling {
        static let adoptedSagas = ["order"]

        static func build(_ app: ComponentContext) {}
    }

    struct Forgetful: Journaling {
        static let name = "orders"
        static let subscriptions: [any AnyEvent] = [AdoptionTests.paid]

        static func build(_ app: ComponentContext) { app.on(AdoptionTests.paid) { try $1.note($0) } }
    }

    struct Renamed: Component {
        static let name = "orders"
        static let migrations: [SQLMigration] =
            AdoptionTests.formerMigrations + [Inbox.migration(from: AdoptionTests.formerGroup, to: "orders")]
        static let subscriptions: [any AnyEvent] = [AdoptionTests.paid]

        static func build(_ app: ComponentContext) { Forgetful.build(app) }
    }

    struct Misdirected: Journaling {
        static let name = "orders"
        static let migrations: [SQLMigration] =
            AdoptionTests.formerMigrations + [Inbox.migration(from: AdoptionTests.formerGroup, to: "order")]
        static let subscriptions: [any AnyEvent] = [AdoptionTests.paid]

        static func build(_ app: ComponentContext) { Forgetful.build(app) }
    }

    @Test func `an adopted saga must be declared`() async throws {
        await expectAppError("declares no such saga") {
            try await SingleApp<Undeclared>.runAssembled(in: TemporaryDirectory())
        }
    }

    struct Imported: Component {
        static let name = "orders"
        static let migrations = [
            SQLMigration("1 journal", statements: ["CREATE TABLE IF NOT EXISTS journal (entry TEXT NOT NULL)"])
        ]

        static func build(_ app: ComponentContext) {}
    }

    let directory: TemporaryDirectory

    init() throws { directory = try TemporaryDirectory() }

    private func withDatabase(_ body: (SQLiteDatabase) async throws -> Void) async throws {
        let database = try SQLiteDatabase(path: directory.file("data/orders.db"))
        defer { database.close() }
        try await body(database)
    }

    @Test func `a table of another tool keeps its rows`() async throws {
        try await withDatabase { database in
            try await database.execute("CREATE TABLE journal (entry TEXT NOT NULL)")
            try await database.transaction { try $0.note("old") }
        }
        try await SingleApp<Imported>.runAssembled(in: directory) { app in
            let entries = try await app.contexts[0].journal()
            #expect(entries == ["old"])
        }
    }

    @Test func `an unfinished saga stops the start until it is adopted, and is then compensated`() async throws {
        try await withDatabase { database in
            try await database.migrate(Self.formerMigrations)
            let isPaying = Signal<Void>()
            let saga = Self.formerSaga(on: database) {
                isPaying.send()
                try await Signal<Void>().value
            }
            let coordinator = SagaCoordinator(database: database, owner: "orders-1", logger: .silent)
            coordinator.register(saga)
            let running = Task { try await coordinator.run() }
            try await coordinator.start(saga, id: "7", state: "A1")
            try await isPaying.value
            running.cancel()
            _ = await running.result
        }
        await expectAppError("unfinished sagas 'order'") { try await SingleApp<Plain>.runAssembled(in: directory) }
        // The earlier program could not migrate a database that has the compact format of sagas.
        try await withDatabase { try await $0.migrate(Self.formerMigrations) }

        try await SingleApp<Resuming>.runAssembled(in: directory) { app in
            let coordinator = try #require(app.contexts[0].parts.coordinator)
            try await eventually { try await coordinator.status(of: "7")?.phase == .compensated }
            let entries = try await app.contexts[0].journal()
            #expect(entries == ["held", "released"])
        }
    }

    @Test func `an adopted saga cannot have a step with a barrier`() async {
        await expectAppError("the step 'hold' would skip the undo") { try await SingleApp<Rewritten>.test { _ in } }
    }

    @Test func `handled, waiting and unsent events each take effect once`() async throws {
        let handled = Message(#""handled""#, key: "ada")
        let log = try EmbeddedBroker(directory: directory.file("data/messages/orders-1"), logger: .silent)
        try await log.declare(Topic("paid"))
        try await log.declare(Self.formerGroup)
        _ = try await log.publish([handled, Message(#""waiting""#, key: "ada")], to: "paid")
        await log.close()
        try await withDatabase { database in
            try await database.migrate(Self.formerMigrations)
            try await Inbox(of: Self.formerGroup, in: database).once(handled) { try $0.note("handled") }
            try await database.transaction { try Outbox.add(Message(#""unsent""#, key: "ada"), to: "paid", in: $0) }
        }
        await expectAppError("the group 'paid:order-worker' again") {
            try await SingleApp<Forgetful>.runAssembled(in: directory)
        }
        await expectAppError("the group 'paid:order-worker' again") {
            try await SingleApp<Misdirected>.runAssembled(in: directory)
        }

        try await SingleApp<Renamed>.runAssembled(in: directory) { app in
            // They have one key, so this one comes last.
            try await eventually { try await app.contexts[0].journal().contains("unsent") }
            let entries = try await app.contexts[0].journal()
            #expect(entries == ["handled", "unsent", "waiting"])
        }
    }
}
