import ApusChannels
import ApusCoordination
import ApusTesting
import Foundation
import HTTPTypes
import ServiceLifecycle
import TestSupport
import Testing

@testable import ApusApp

struct AppRuntimeTests {
    struct Library: App {
        static let components: [any Component.Type] = [Loans.self]
        static var middleware: [any MiddlewareProtocol<Request, Response, ServiceContext>] {
            [CORSMiddleware(allowOrigin: .all, allowMethods: [.put])]
        }
    }

    struct Rival: App {
        static let components: [any Component.Type] = [Loans.self]
    }

    struct Loans: Component {
        static let migrations = [SQLMigration("1", statements: ["CREATE TABLE loans (book TEXT PRIMARY KEY)"])]
        static let take = StepMethod<String>("Loans.Take")
        static let lend = RPCMethod<Booking, SagaOutcome>("Loans.Lend", .idempotent, rest: "PUT /loans/{id}")
        static let add = RPCMethod<String, Int>("Loans.Add")

        static func build(_ app: ComponentContext) {
            app.expose(add, to: .anyone) { try await app.database.execute("INSERT INTO loans VALUES (\($0))") }
            app.serve(take) {
                try $1.execute("INSERT INTO loans VALUES (\($0))")
            } undo: { _, _ in
            }
            let saga = app.saga("lend", of: String.self, steps: [.call(app.peer(Loans.self), take) { $0 }])
            app.expose(lend, to: .anyone) { try await saga.run(id: $0.id, $0.seat) }
        }
    }

    private let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }

    private func context() async throws -> ComponentContext {
        let database = try SQLiteDatabase.inMemory()
        try await database.migrate(Loans.allMigrations)
        return ComponentContext(
            ComponentEnvironment(
                instance: .init("loans"), components: ["loans"], database: database, store: EmbeddedStore(),
                logger: logger))
    }

    @Test(arguments: ["Emma", "a\0"])
    func `a value that cannot be stored compensates immediately`(book: String) async throws {
        try await Library.test { app in
            try await app.call(Loans.lend, Booking(id: "1", seat: "Emma"))
            #expect(try await app.call(Loans.lend, Booking(id: "2", seat: book)).phase == .compensated)
            #expect(app.calls(to: Loans.take).count == 2)
        }
    }

    @Test func `a value that no database can store is the client's error`() async throws {
        try await Library.test { app in
            await expectProblem(422) { try await app.call(Loans.add, "a\0") }
            let count = try await app.call(Loans.add, "a")
            #expect(count == 1)
        }
    }

    @Test func `two applications cannot share the name of a component`() async throws {
        let store = EmbeddedStore()
        for _ in 1...2 { try await Library.reserveNames(in: store) }
        await expectAppError("belongs to the application library") { try await Rival.reserveNames(in: store) }
    }

    @Test func `a renamed component does not start empty`() async throws {
        let directory = try TemporaryDirectory()
        func start(_ name: String) async throws {
            let layout = DataLayout(
                application: "library", schemas: [DatabaseSchema(name, migrations: Loans.migrations)])
            try await AppData(layout, settings: DataSettings(directory: directory.url), opening: [name], logger: logger)
                .close()
        }
        try await start("loans")
        await expectAppError("set its `name` to \"loans\"") { try await start("lending") }
        try Data().write(to: URL(filePath: DataRecord(Library.layout, in: directory.url).signal(for: "lending.db")))
        for _ in 1...2 { try await start("lending") }
    }

    @Test func `a job that a shutdown cancels is due again`() async throws {
        var environment: ComponentEnvironment = try await context().environment
        environment.workerSettings.shutdownTimeout = .zero
        let app = ComponentContext(environment)
        let began = Signal<Void>()
        app.every(.seconds(86_400), "fines") {
            began.send()
            try await Signal<Void>().value
        }
        let group = ServiceGroup(services: app.parts.services, logger: logger)
        async let running: Void = group.run()
        try await began.value
        await group.triggerGracefulShutdown()
        try await running
        #expect(try await app.database.query("SELECT phase FROM apus_workflows", as: String.self) == ["queued"])
    }

    @Test func `the middleware of the application handles the preflight of an exposed method`() async throws {
        let app = try await context()
        try await Loans.install(in: app)
        let host = try PublicPort.host(Library.self, id: "library-1", of: [app], settings: HostSettings())
        async let _ = host.run()
        let curl = try await BackgroundProgram([
            "curl", "-si", "-X", "OPTIONS", "-H", "Origin: https://app.example", "-H",
            "Access-Control-Request-Method: PUT",
            "\(host.boundAddress.url)/loans/1",
        ])
        try await curl.wait(for: "HTTP/1.1 204")
    }
}
