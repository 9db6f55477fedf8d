import ApusApp
import ApusPrimitives
import ApusRPC
import ApusRuntime
import ApusSQL
import Testing

@testable import ApusStock
@testable import shop

extension InventoryService {
    /// Creates an inventory outside an application. Without a lender or a borrower, its table is the whole stock.
    convenience init(
        database: any SQLDatabase, tunables: SettingValues = .defaults, clock: WallClock = .system,
        lender: StockLender<Product>? = nil, borrower: StockBorrower<Product>? = nil,
        isMoving: @escaping @Sendable () -> Bool = { false }, gate: RetentionGate = RetentionGate()
    ) {
        let stock = SharedStock(table: InventoryStore.table, lender: lender, borrower: borrower, clock: clock) {
            InventoryTunable.queue(from: tunables)
        }
        self.init(database: database, stock: stock, shares: nil, clock: clock, isMoving: isMoving, gate: gate)
    }
}

/// The result of the try of an order's reservation.
enum TryResult: Equatable {
    case held, soldOut, unconfirmed
    case queued(Int64)

    init(of reserve: () async throws -> Void) async throws {
        do {
            try await reserve()
            self = .held
        } catch let wait as SagaWait {
            self = Int64(wait.reason.filter(\.isNumber)).map(Self.queued) ?? .unconfirmed
        } catch let problem as Problem where problem.slug == "out-of-stock" {
            self = .soldOut
        }
    }
}

@Suite struct InventoryServiceTests {
    func service() async throws -> InventoryService {
        InventoryService(database: try await Fixtures.database(InventoryStore.migrations))
    }

    static func lines(_ lines: [(String, Int64)]) -> [Reservation.Line] {
        lines.map { Reservation.Line(productID: $0.0, quantity: $0.1) }
    }

    static func slug(_ body: () async throws -> Void) async -> String? {
        do {
            try await body()
            return nil
        } catch let problem as Problem {
            return problem.slug
        } catch {
            return "\(error)"
        }
    }

    struct Stock: Hashable {
        let available: Int64
        let reserved: Int64
        let sold: Int64
    }

    static func stock(_ product: String, _ service: InventoryService) async throws -> Stock {
        try await service.store.database.read { connection in
            let row = try connection.queryOne("SELECT available, reserved, sold FROM products WHERE id = \(product)")
            return Stock(
                available: try #require(try row?.decode("available")),
                reserved: try #require(try row?.decode("reserved")),
                sold: try #require(try row?.decode("sold")))
        }
    }

    @Test func `a new inventory has the sample products`() async throws {
        let service = try await service()
        let products = try await service.products()
        #expect(products.map(\.id) == Catalogue.entries.map(\.id))
        #expect(products.allSatisfy { $0.price > .zero && $0.available > 0 && ProductID.normalized($0.id) == $0.id })
        #expect(try await service.product("enamel-mug").name == "Enamel mug")
        await #expect(throws: Problem.self) { try await service.product("nothing") }
        #expect(try await service.products(ids: ["enamel-mug", "nothing", "' OR 1=1"]).count == 1)
    }

    @Test func `reserve, commit`() async throws {
        let service = try await service()
        let lines = Self.lines([("first-light-print", 3), ("enamel-mug", 2)])
        for _ in 0..<2 { try await service.reserve(lines, for: "o1") }
        #expect(try await Self.stock("first-light-print", service) == Stock(available: 7, reserved: 3, sold: 0))
        for _ in 0..<2 { #expect(try await service.commit("o1").state == .committed) }
        try await service.reserve(lines, for: "o1")
        #expect(try await Self.stock("first-light-print", service) == Stock(available: 7, reserved: 0, sold: 3))
        #expect(try await Self.stock("enamel-mug", service) == Stock(available: 3998, reserved: 0, sold: 2))
    }

    @Test func `all or nothing`() async throws {
        let service = try await service()
        let problem = try await #require(throws: Problem.self) {
            try await service.reserve(Self.lines([("enamel-mug", 2), ("first-light-print", 11)]), for: "o1")
        }
        #expect(problem.slug == "out-of-stock")
        #expect(problem.detail == "Not enough “first-light-print” in stock: 11 requested, 10 available.")
        #expect(try await Self.stock("enamel-mug", service).reserved == 0)
        #expect(try await service.store.database.query("SELECT 1 FROM reservations").isEmpty)
    }

    @Test(arguments: [false, true])
    func `a release returns held or sold units, and rejects later steps`(isCommitted: Bool) async throws {
        let service = try await service()
        let lines = Self.lines([("first-light-print", 4)])
        try await service.reserve(lines, for: "o1")
        if isCommitted { try await service.commit("o1") }
        for _ in 0..<2 { #expect(try await service.release("o1").state == .released) }
        #expect(try await Self.stock("first-light-print", service) == Stock(available: 10, reserved: 0, sold: 0))
        #expect(await Self.slug { try await service.reserve(lines, for: "o1") } == "reservation-released")
        #expect(await Self.slug { try await service.commit("o1") } == "reservation-released")
    }

    @Test func `a release before its reservation rejects the reservation`() async throws {
        let service = try await service()
        #expect(try await service.release("o1").lines.isEmpty)
        let late = Self.lines([("first-light-print", 4)])
        #expect(await Self.slug { try await service.reserve(late, for: "o1") } == "reservation-released")
        #expect(try await Self.stock("first-light-print", service).reserved == 0)
    }

    @Test func `an expired reservation of old data takes its units again, or is released without any`() async throws {
        let service = try await service()
        for id in ["o1", "o2"] {
            try await service.store.database.execute("INSERT INTO reservations VALUES (\(id), 'expired', 3, NULL, 0)")
            try await service.store.database.execute("INSERT INTO reservation_lines VALUES (\(id), 'wind-vane', 100)")
        }
        let lines = Self.lines([("wind-vane", 100)])
        try await service.reserve(lines, for: "o1")
        try await service.commit("o1")
        #expect(await Self.slug { try await service.reserve(lines, for: "o2") } == "out-of-stock")
        try await service.release("o2")
        #expect(try await Self.stock("wind-vane", service) == Stock(available: 50, reserved: 0, sold: 100))
    }

    @Test func `another order cannot be put under the same identifier`() async throws {
        let service = try await service()
        try await service.reserve(Self.lines([("enamel-mug", 1)]), for: "o1")
        let other = Self.lines([("enamel-mug", 2)])
        #expect(await Self.slug { try await service.reserve(other, for: "o1") } == "reservation-differs")
        #expect(await Self.slug { try await service.commit("o2") } == "no-reservation")
    }

    @Test(
        arguments: [
            ([], "lines"), ([("enamel-mug", 0)], "lines[0].quantity"), ([("enamel-mug", -1)], "lines[0].quantity"),
            ([("enamel-mug", .max)], "lines[0].quantity"),
            ([("enamel-mug", 1), ("enamel-mug", 1)], "lines[1].product_id"),
            ([("Enamel Mug", 1)], "lines[0].product_id"),
        ] as [([(String, Int64)], String)])
    func `a wrong line is named`(lines: [(String, Int64)], field: String) async throws {
        let service = try await service()
        let problem = try await #require(throws: Problem.self) {
            try await service.reserve(Self.lines(lines), for: "o1")
        }
        #expect(problem.status == 422)
        #expect(problem.extensions["field"] == .string(field))
    }

    @Test func `concurrent orders never oversell`() async throws {
        let service = try await service()
        let sold = await withTaskGroup(of: Int.self) { group in
            for order in 0..<40 {
                group.addTask {
                    try? await service.reserve(Self.lines([("first-light-print", 1)]), for: "o\(order)")
                    return (try? await service.commit("o\(order)")) == nil ? 0 : 1
                }
            }
            return await group.reduce(0, +)
        }
        #expect(sold == 10)
        #expect(try await Self.stock("first-light-print", service) == Stock(available: 0, reserved: 0, sold: 10))
    }

    /// Makes calls in random order, including late and duplicated ones. The counters must then match the reservations.
    @Test(arguments: [1, 2, 3] as [UInt64])
    func `random histories keep the stock consistent`(seed: UInt64) async throws {
        let service = try await service()
        var random = SeededRandom(seed: seed)
        for round in 0..<200 {
            let order = "o\(round / 10 + Int.random(in: 0..<6, using: &random))"
            switch Int.random(in: 0..<4, using: &random) {
            case 0, 1:
                let quantity = Int64.random(in: 1...5, using: &random)
                try? await service.reserve(
                    Self.lines([("first-light-print", quantity), ("wind-vane", 30)]), for: order)
            case 2: _ = try? await service.commit(order)
            default: try await service.release(order)
            }
        }
        try await service.store.database.read { connection in
            for product in ["first-light-print", "wind-vane"] {
                for (state, column) in [("held", "reserved"), ("committed", "sold")] {
                    let expected: Int64? = try connection.queryValue(
                        """
                        SELECT COALESCE(SUM(quantity), 0) FROM reservation_lines JOIN reservations USING (order_id)
                        WHERE product_id = \(product) AND state = \(state)
                        """)
                    let actual: Int64? = try connection.queryValue(
                        "SELECT \(raw: column) FROM products WHERE id = \(product)")
                    #expect(expected == actual)
                }
            }
        }
    }
}
