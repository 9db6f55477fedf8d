import ApusCoordination
import ApusTesting
import Testing

@testable import ApusApp

struct AppKeyTests {
    struct KeyedBookings: Journaling {
        static let partitionKey: PartitionKey? = .user(tables: [:], local: ["journal"])

        static func build(_ app: ComponentContext) { Bookings.build(app) }
    }

    struct KeyedTheater: App {
        static let components: [any Component.Type] = [Seats.self, KeyedBookings.self]
    }

    struct Note: Codable, UserKeyed {
        let userKey: String
    }

    @Test func `two users with the same saga ID do not share a barrier`() async throws {
        try await KeyedTheater.test { app in
            for user in ["ada", "a/b+%", "ada"] {
                try await app.call(Bookings.book, Booking(id: "1", seat: user), as: user)
            }
            let holds = try await app.journal(of: Seats.self)
            #expect(holds == ["hold ada", "hold a/b+%"])
        }
    }

    @Test func `deduplication survives the declaration of a key`() async throws {
        let database = try SQLiteDatabase.inMemory()
        try await database.migrate(KeyedBookings.allMigrations)
        let step = StepMethod<Note>("Notes.Add")
        let note = Note(userKey: "ada")
        func deliver(_ id: String, key: PartitionKey?, _ operation: SagaOperation = .action) async throws {
            let app = ComponentContext(
                ComponentEnvironment(
                    instance: .init("notes"), components: [], database: database, store: EmbeddedStore(),
                    logger: Logger(label: "test")))
            if let key { app.follow(key) }
            app.serve(step, { try $1.note("step") }, undo: { try $1.note("undo") })
            app.on(ApusApp.Event<Note>("noted")) { try $1.note("event") }
            let branch = BranchCall(operation, transactionID: id, branch: "add")
            _ = try await RPCService.merged(app.parts.methods)[0].call(step.method, .init(branch: branch, input: note))
            try await app.parts.handlers[0].handle(Message(id: id, body: JSONCoding.encode(note)))
            _ = try await app.withKey("ada") {
                try await app.once("add", key: id, for: note) {
                    try $0.execute("INSERT INTO journal VALUES ('request')")
                }
            }
        }
        try await deliver("old", key: nil)
        try await KeyedBookings.prepare(database)
        for id in ["old", "new", "new"] { try await deliver(id, key: KeyedBookings.partitionKey) }
        for _ in 1...2 { try await deliver("old", key: KeyedBookings.partitionKey, .compensation) }
        let journal = try await database.read { try $0.strings("SELECT entry FROM journal ORDER BY rowid") }
        #expect(journal == ["step", "event", "request", "step", "event", "request", "undo"])
    }
}
