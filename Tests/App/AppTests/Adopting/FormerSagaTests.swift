import ApusPrimitives
import ApusTesting
import TestSupport
import Testing

@testable import ApusApp

/// A client repeats a request whose saga "order" ran before the service became a component.
struct FormerSagaTests {
    private static let handles: Locked<[String: SagaHandle<String>]> = Locked([:])

    /// Declares sagas that note their name and state in the journal.
    static func declare(_ names: String..., in app: ComponentContext) {
        for name in names {
            let step = SagaStep<String>.transaction("note", { try $1.note("\(name) \($0)") })
            let handle = app.saga(name, of: String.self, steps: [step])
            handles.withLock { $0["\(ObjectIdentifier(app)) \(name)"] = handle }
        }
    }

    struct SameName: Journaling {
        static let name = "orders"

        static func build(_ app: ComponentContext) { FormerSagaTests.declare("order", "refund", in: app) }
    }

    struct Replacing: Journaling {
        static let name = "orders"
        static let replacedSagas = ["order": "checkout"]

        static func build(_ app: ComponentContext) { FormerSagaTests.declare("checkout", "refund", in: app) }
    }

    struct Undecided: Journaling {
        static let name = "orders"

        static func build(_ app: ComponentContext) { FormerSagaTests.declare("checkout", in: app) }
    }

    struct Misspelt: Journaling {
        static let replacedSagas = ["order": "chekout"]

        static func build(_ app: ComponentContext) { FormerSagaTests.declare("checkout", in: app) }
    }

    private func formerData() async throws -> TemporaryDirectory {
        let directory = try TemporaryDirectory()
        let database = try SQLiteDatabase(path: directory.file("data/orders.db"))
        defer { database.close() }
        try await database.migrate(AdoptionTests.formerMigrations)
        let saga = AdoptionTests.formerSaga(on: database) {}
        let coordinator = SagaCoordinator(database: database, owner: "orders-1", logger: .silent)
        coordinator.register(saga)
        let running = Task { try await coordinator.run() }
        try await coordinator.start(saga, id: "7", state: "A1")
        try await eventually { try await coordinator.status(of: "7")?.phase == .succeeded }
        running.cancel()
        _ = await running.result
        return directory
    }

    private func handle(_ name: String, of app: AppAssembly) throws -> SagaHandle<String> {
        try #require(Self.handles.withLock { $0.removeValue(forKey: "\(ObjectIdentifier(app.contexts[0])) \(name)") })
    }

    private func expectRepetition(by name: String, in app: AppAssembly) async throws {
        let successor = try handle(name, of: app)
        let refund = try handle("refund", of: app)
        #expect(try await successor.outcome(of: "7")?.phase == .succeeded)
        let isNew = try await successor.start(id: "7", "A1") { try $0.note("written") }
        #expect(!isNew)
        #expect(try await successor.run(id: "7", "A1", maxWait: .seconds(60)).phase == .succeeded)
        #expect(try await app.contexts[0].journal() == ["held"])

        // Other sagas and other IDs start as usual, also one that looks like the stored ID of a handle's saga.
        #expect(try await refund.outcome(of: "7") == nil)
        _ = try await refund.run(id: "7", "A1", maxWait: .seconds(60))
        _ = try await successor.run(id: "8", "B1", maxWait: .seconds(60))
        _ = try await successor.run(id: "\(name)/8", "C1", maxWait: .seconds(60))
        #expect(try await app.contexts[0].journal() == ["held", "refund A1", "\(name) B1", "\(name) C1"].sorted())
    }

    @Test func `a saga with the old name takes the request for a repetition`() async throws {
        try await SingleApp<SameName>.runAssembled(in: formerData()) { try await expectRepetition(by: "order", in: $0) }
    }

    @Test func `a saga that replaces the old one takes the request for a repetition`() async throws {
        try await SingleApp<Replacing>.runAssembled(in: formerData()) {
            try await expectRepetition(by: "checkout", in: $0)
        }
    }

    @Test func `no saga starts with an old ID while it is unknown which one replaces the old saga`() async throws {
        try await SingleApp<Undecided>.runAssembled(in: formerData()) { app in
            let checkout = try handle("checkout", of: app)
            await expectAppError("replacedSagas") { _ = try await checkout.start(id: "7", "A1") }
            _ = try await checkout.run(id: "8", "B1", maxWait: .seconds(60))
            let entries = try await app.contexts[0].journal()
            #expect(entries == ["checkout B1", "held"])
        }
    }

    @Test func `no key leaves the partition that has a former saga`() async throws {
        let schema = RowCopyTests.schema(["CREATE TABLE notes (author TEXT NOT NULL)"])
        let bank = PartitionedBank(try await CopyBench.fixture(schema, onServer: false))
        let insert: SQLQuery = """
            INSERT INTO apus_sagas (id, name, phase, state, steps, token, due_at_ms, created_at_ms, ended_at_ms)
            VALUES ('7', 'order', 'succeeded', '{}', '[]', 1, \(Int64.max), 1, \(Int64.max))
            """
        try await bank.run { _ in
            try await bank.query(insert, at: 1)
            await expectAppError("'7' is from before the component") { try await bank.begin("--to", "2") }
            try await bank.query("DELETE FROM apus_sagas", at: 1)
            try await bank.reshard("--to", "2")
        }
    }

    @Test func `a replacement must be declared`() async throws {
        await expectAppError("'chekout' in `replacedSagas`") {
            try await SingleApp<Misspelt>.runAssembled(in: TemporaryDirectory())
        }
    }
}
