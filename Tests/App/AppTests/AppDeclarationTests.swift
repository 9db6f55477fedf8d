import ApusTesting
import Testing

struct AppDeclarationTests {
    struct Declaration: Sendable {
        @TaskLocal static var current: Declaration = Declaration()

        var name: String = "probe"
        var subscriptions: [any AnyEvent] = []
        var key: PartitionKey?
        var columns: String = "who TEXT NOT NULL"
        var build: @Sendable (ComponentContext) async throws -> Void = { _ in }
    }

    struct Probe: Component {
        static var name: String { Declaration.current.name }
        static var subscriptions: [any AnyEvent] { Declaration.current.subscriptions }
        static var partitionKey: PartitionKey? { Declaration.current.key }
        static var migrations: [SQLMigration] {
            [
                SQLMigration("1") { [columns = Declaration.current.columns] in
                    try $0.execute(SQLQuery(unchecked: "CREATE TABLE t (\(columns))", bindings: []))
                }
            ]
        }

        static func build(_ app: ComponentContext) async throws { try await Declaration.current.build(app) }
    }

    struct Faulty: App {
        static let components: [any Component.Type] = [Seats.self, Probe.self]
    }

    private func expect(_ text: String, _ declaration: Declaration) async {
        await Declaration.$current.withValue(declaration) {
            await expectAppError(text) { _ = try await Faulty.describe() }
            await expectAppError(text) { try await Faulty.test { _ in } }
        }
    }

    private func expectDuplicate(_ name: String, _ declare: @escaping @Sendable (ComponentContext) -> Void) async {
        await expect("probe declares \(name) twice", Declaration { app in for _ in 0..<2 { declare(app) } })
    }

    @Test func `invalid names are rejected`() async {
        for name in ["", "Probe", "a-b", "1st", String(repeating: "a", count: 31)] {
            await expect("is not a valid name", Declaration(name: name))
        }
        for name in ["broker", "partitions"] { await expect("reserved", Declaration(name: name)) }
        await expect("two types are named 'seats'", Declaration(name: "seats"))
    }

    @Test func `duplicates are rejected`() async {
        await expectDuplicate("the method 'Seats.Price'") { $0.serve(Seats.price) { _ in 1 } }
        await expectDuplicate("the job 'j'") { $0.every(.seconds(1), "j") {} }
        await expectDuplicate("the setting 'maxCents'") { _ = $0.setting(Bookings.maxCents) }
        await expectDuplicate("the saga 's'") { _ = $0.saga("s", of: Int.self, steps: [.task("t") { _, _ in }]) }
        await expectDuplicate("a handler of the event 'booked'") { $0.on(Bookings.booked) { _, _ in } }
        await expect(
            "two handlers for GET /a/*",
            Declaration { $0.router.get("/a/{x}") { _, _ in "x" }.get("/a/:y") { _, _ in "y" } })
        await expect("two handlers for GET /readyz", Declaration { $0.router.get("/readyz") { _, _ in "up" } })
    }

    @Test func `missing parts are named`() async {
        await expect("probe calls mailer, which is missing", Declaration { _ = $0.peer(Mailer.self) })
        await expect("has no handler", Declaration(subscriptions: [Bookings.booked]))
        await expect("static let subscriptions", Declaration { $0.on(Bookings.booked) { _, _ in } })
        await expect("in `build`", Declaration { _ = try await $0.peer(Seats.self).call(Seats.price, "A1") })
    }

    @Test func `work without a partition key is rejected`() async {
        let user: PartitionKey = .user(tables: ["t": "who"])
        let input: PartitionKey = .input(tables: ["t": "who"])
        await expect("conform to `PartitionKeyed`", Declaration(key: input) { $0.serve(Seats.price) { _ in 1 } })
        await expect("add {key}", Declaration(key: input) { $0.router.get("/a") { _, _ in "a" } })
        await expect(
            "'Seats.Price' has no key", Declaration(key: user) { $0.expose(Seats.price, to: .anyone) { _ in 1 } })
        await expect(
            "make String conform", Declaration(key: user) { $0.serve(Seats.hold, { _, _ in }, undo: { _, _ in }) })
        await expect("'booked' has no key", Declaration(key: user) { $0.on(Bookings.booked) { _, _ in } })
        await expect("one by one", Declaration(key: user) { $0.serve(RPCService("S") { _ in }) })
    }

    @Test func `a partition key must fit the tables`() async {
        let key: PartitionKey = .user(tables: ["t": "who"])
        let mistakes: [(String, Declaration)] = [
            ("'t' is missing", Declaration(key: .user(tables: [:]))),
            ("no migration creates", Declaration(key: .user(tables: ["u": "who"]))),
            ("'t' lacks", Declaration(key: key, columns: "other TEXT")),
            ("NOT NULL", Declaration(key: key, columns: "who TEXT")),
            ("primary key", Declaration(key: key, columns: "id INTEGER PRIMARY KEY, who TEXT NOT NULL")),
            ("unique indexes", Declaration(key: key, columns: "id TEXT UNIQUE, who TEXT PRIMARY KEY")),
        ]
        for (text, declaration) in mistakes {
            await Declaration.$current.withValue(declaration) {
                await expectAppError(text) { try await Faulty.test { _ in } }
            }
        }
    }

    @Test func `the description has only the public routes`() async throws {
        let theater = try await Theater.describe()
        #expect(theater.name == "theater")
        #expect(theater.components.map(\.name) == ["seats", "bookings", "mailer", "audit"])
        let routes = theater.components.flatMap(\.routes)
        #expect(routes.map(\.path) == ["/bookings/{id}"])
        #expect(routes.first?.exampleTarget == "/bookings/1")
        #expect(routes.first?.exampleBody?.contains(#""seat":"A1""#) == true)

        let bank = try await AppCallTests.Bank.describe().components.flatMap(\.routes)
        #expect(bank.suffix(2).map(\.path) == ["/cents", "/hello/{name}"])
        #expect(bank.map(\.needsToken) == [false, true, true, false, false])
        #expect(bank.compactMap(\.scope) == ["admin"])
    }
}
