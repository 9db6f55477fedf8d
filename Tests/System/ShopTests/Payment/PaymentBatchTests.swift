import ApusPrimitives
import ApusSQL
import TestSupport
import TestTiers
import Testing

@testable import ApusApp
@testable import shop

struct PaymentBatchTests {
    /// Random inputs on few orders and cards, so that every outcome occurs.
    private struct Inputs {
        var random: SeededRandom
        let seed: UInt64
        private var serial = 0

        init(seed: UInt64) {
            self.seed = seed
            random = SeededRandom(seed: seed)
        }

        mutating func number(_ range: Range<Int64>) -> Int64 { .random(in: range, using: &random) }

        /// Returns distinct order IDs, as the key of a batch guarantees.
        mutating func orders() -> [String] {
            (0..<30).shuffled(using: &random).prefix(Int(number(1..<12))).map { "\(seed)-\($0)" }
        }

        mutating func ledgerID() -> String {
            serial += 1
            return "\(seed)-\(serial)"
        }

        mutating func cards() -> [PaymentStore.StoredCard] {
            (0..<40).map {
                PaymentStore.StoredCard(
                    tokenDigest: "\(seed)-\($0)", sealedNumber: [UInt8($0), 0], lastFour: "\(1000 + $0)",
                    fingerprint: "f\($0)", expiresAt: number(50..<150))
            }
        }

        mutating func request(_ order: String) -> PaymentStore.ChargeRequest {
            PaymentStore.ChargeRequest(
                orderID: order, amount: Money(number(0..<10) == 0 ? 7 : 1000),
                currency: number(0..<20) == 0 ? "USD" : "EUR",
                cardTokenDigest: "\(seed)-\(number(0..<45))")
        }

        mutating func beginnings() -> [PaymentStore.Beginning] {
            orders().map { PaymentStore.Beginning(request: request($0), now: number(0..<100)) }
        }

        mutating func settlements() -> [PaymentStore.Settlement] {
            let verdicts: [PaymentStore.Verdict] = [
                .approve, .decline, .loseResponse(times: 1), .loseResponse(times: .max),
            ]
            return orders().map {
                PaymentStore.Settlement(
                    request: request($0), verdict: verdicts[Int(number(0..<4))], ledgerID: ledgerID(),
                    now: number(0..<100))
            }
        }

        mutating func refunds() -> [PaymentStore.Refund] {
            orders().prefix(5).map {
                PaymentStore.Refund(orderID: $0, ledgerID: ledgerID(), now: number(0..<100))
            }
        }
    }

    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]))
    func `batches give the outcomes and tables of their inputs run one by one`(onPostgres: Bool) async throws {
        let directory = try TemporaryDirectory()
        let location = onPostgres ? try await PostgresServer.shared.newDatabase() : directory.path
        let site = try await StoredDatabase(
            ShopPart.payment.schema, of: .shop, at: DataLocation(location, from: "test"), for: .maintenance,
            creates: true)
        defer { withExtendedLifetime(directory) { site.close() } }
        try await site.database.migrate(PaymentStore.migrations)
        let oracle = try await Fixtures.database(PaymentStore.migrations)
        for seed in Search.seeds(8, of: 1...300) {
            var inputs = Inputs(seed: seed)
            let cards = inputs.cards()
            _ = try await site.database.transaction { try PaymentStore.keep(each: cards, in: $0) }
            try await oracle.transaction { for card in cards { try SerialPayments(connection: $0, now: 0).keep(card) } }
            for _ in 0..<24 {
                let (outcomes, expected) = try await step(&inputs, on: site.database, oracle: oracle)
                try #require(outcomes == expected, "seed \(seed)")
            }
        }
        for table in ["cards", "charges", "ledger"] {
            let rows = try await site.database.query("SELECT * FROM \(raw: table)").map(\.values)
            let expected = try await oracle.query("SELECT * FROM \(raw: table)").map(\.values)
            #expect(!rows.isEmpty && Set(rows) == Set(expected), "\(table)")
        }
    }

    private func step(
        _ inputs: inout Inputs, on database: any SQLDatabase, oracle: any SQLDatabase
    ) async throws -> ([ChargeOutcome], [ChargeOutcome]) {
        switch inputs.number(0..<5) {
        case 0, 1:
            let batch = inputs.beginnings()
            let expected = try await oracle.transaction { connection in
                try batch.map { try SerialPayments(connection: connection, now: $0.now).begin($0.request) }
            }
            return (try await database.transaction { try PaymentStore.begin(each: batch, in: $0) }, expected)
        case 2, 3:
            let batch = inputs.settlements()
            let expected = try await oracle.transaction { connection in
                try batch.map {
                    try SerialPayments(connection: connection, now: $0.now)
                        .settle($0.request, verdict: $0.verdict, ledgerID: $0.ledgerID)
                }
            }
            return (try await database.transaction { try PaymentStore.settle(each: batch, in: $0) }, expected)
        default:
            let batch = inputs.refunds()
            let expected = try await oracle.transaction { connection in
                try batch.map {
                    try SerialPayments(connection: connection, now: $0.now)
                        .refund(orderID: $0.orderID, ledgerID: $0.ledgerID)
                }
            }
            let charges = try await database.transaction { try PaymentStore.refund(each: batch, in: $0) }
            return (charges.map(ChargeOutcome.settled), expected.map(ChargeOutcome.settled))
        }
    }

    @Test func `concurrent charges and refunds of one order move its money at most once`() async throws {
        let service = try await PaymentServiceTests().service()
        var requests: [PaymentRPC.Payment] = []
        for order in 0..<20 {
            requests.append(try await PaymentServiceTests.request(service, .approves, order: "o\(order)"))
        }
        try await withThrowingDiscardingTaskGroup { group in
            for request in requests.flatMap({ [$0, $0, $0] }) {
                group.addTask { try await service.charge(request) }
            }
        }
        #expect(try await service.store.balance() == Money(20 * 1000))
        try await withThrowingDiscardingTaskGroup { group in
            for request in requests.flatMap({ [$0, $0, $0] }) {
                group.addTask { try await service.refund(orderID: request.orderID) }
            }
        }
        #expect(try await service.store.balance() == .zero)
    }

    @Test func `a slow card delays no other charge`() async throws {
        let time = ManualTime()
        let service = try await PaymentServiceTests().service(time: time.source)
        let slow = try await PaymentServiceTests.request(service, .isSlow)
        let quick = try await PaymentServiceTests.request(service, .approves, order: "o2")
        async let first: Void = service.charge(slow)
        try await service.charge(quick)
        try await time.waitForSleepers()
        time.advance(by: .seconds(3))
        try await first
        #expect(try await service.store.balance() == Money(2000))
    }
}
