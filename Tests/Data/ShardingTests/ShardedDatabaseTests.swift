import ApusPrimitives
import ApusSQL
import ApusSharding
import ApusTransactions
import Logging
import TestSupport
import TestTiers
import Testing

struct ShardedDatabaseTests {
    @Test func `keys fall into the slots that their scheme says`() throws {
        let hash = ShardLayout(tables: [], keys: .text)
        let slots = try (0..<5_000).map { try hash.slot(of: "key \($0)") }
        #expect(Set(slots).count == 256)
        let range = ShardLayout(tables: [], keys: .integer, scheme: .range(bounds: [-5, 10]))
        #expect(try [.min, -6, -5, 0, 9, 10, Int64.max].map { try range.slot(of: $0) } == [0, 0, 1, 1, 1, 2, 2])
        let directory = ShardLayout(
            tables: [], keys: .text, scheme: .directory(keys: ["acme", "\u{E9}"], otherSlots: 1))
        #expect(try ["acme", "\u{E9}", "e\u{301}", "", "acme2"].map { try directory.slot(of: $0) } == [0, 1, 2, 2, 2])
        #expect(throws: SQLError.self) { try range.slot(of: "7") }
        #expect(throws: SQLError.self) { try hash.slot(of: String?.none) }
    }

    @Test(arguments: [
        .hash(slots: 0), .hash(slots: 4_097), .range(bounds: [2, 2]), .range(bounds: ["x"]),
        ShardLayout.Scheme.directory(keys: [1], otherSlots: 0),
    ])
    func `an invalid layout is rejected`(scheme: ShardLayout.Scheme) async throws {
        #expect([.misuse, .invalidValue].contains(await failure { try await Bank(.sqlite, on: ["a"], scheme) }))
    }

    @Test func `an emptied shard is not set up again`() async throws {
        let bank = try await Bank(.sqlite, on: ["a", "b"])
        let open: ShardedDatabase.Open = { try await bank.database($0 == "b" ? "empty" : $0) }
        #expect(
            await failure { try await ShardedDatabase.create(bank.layout, on: ["a", "b"], open: open) } == .cannotOpen)
    }

    @Test func `databases that do not belong together are rejected`() async throws {
        let (bank, other) = (try await Bank(.sqlite, on: ["a", "b"]), try await Bank(.sqlite, on: ["a", "b"]))
        try await ShardedDatabase.create(bank.layout, on: ["a", "b"], open: bank.database)
        #expect(
            await failure { try await ShardedDatabase.create(bank.layout, on: ["a", "b", "c"], open: bank.database) }
                == .misuse)
        #expect(await failure { try await bank.open(["empty"]) } == .cannotOpen)
        #expect(await failure { try await bank.open(["a", "a"]) } == .misuse)
        let account = try await bank.open().account(on: "b")
        for wrong in [try await other.database("b"), try await bank.database("a"), try await bank.database("empty")] {
            let mixed = try await ShardedDatabase(["a"]) { $0 == "a" ? try await bank.database("a") : wrong }
            #expect(await failure { try await mixed.deposit(1, to: account) } != nil)
            #expect((await mixed.status()[1].failure as? SQLError)?.code == .cannotOpen)
        }
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a query to all shards is merged, ordered and limited`(engine: Engine) async throws {
        let bank = try await Bank(engine, on: ["a", "b", "c"], .range(bounds: [10, 20]))
        let shards = try await bank.open()
        _ = try await shards.openAccounts(30)
        #expect(try await bank.balances(on: ["b"]).keys.sorted() == Array(10..<20))
        for (account, note) in [(3, "é"), (13, "Z"), (23, "a")] {
            try await shards.transaction(for: account) { connection, _ in
                try connection.execute("UPDATE accounts SET note = \(note) WHERE id = \(account)")
            }
        }
        func ids(_ order: [ShardOrder], limit: Int, slots: [Int]? = nil) async throws -> [Int] {
            try await shards.queryAll(
                "SELECT * FROM accounts WHERE balance > \(0)", orderedBy: order, limit: limit, slots: slots
            )
            .complete().map { try $0.decode("id") }
        }
        #expect(try await ids([.descending("note"), .ascending("id")], limit: 5) == [3, 23, 13, 1, 2])
        #expect(try await ids([.ascending("note"), .descending("id")], limit: 2) == [29, 28])
        #expect(try await ids([.ascending("id")], limit: 99, slots: [1]) == Array(10..<20))
        #expect(try await ids([], limit: 0) == [])
        #expect(await failure { try await ids([.ascending("nothing")], limit: 1) } == .invalidStatement)
        #expect(try await shards.balance(of: 99) == nil)
        let sorted = try await shards.query("SELECT id FROM accounts WHERE id < 3 ORDER BY id DESC -- any", for: 1)
        #expect(sorted.map(\.values) == [[.integer(2)], [.integer(1)], [.integer(0)]])
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `an unsharded database is adopted`(engine: Engine) async throws {
        let bank = try await Bank(engine, on: [])
        let rows: [[SQLValue]] = (0..<450).map { [.integer($0), .integer($0)] }
        try await bank.database("a").transaction { try $0.insert(rows, into: "accounts", columns: ["id", "balance"]) }
        #expect(
            await failure { try await ShardedDatabase.create(bank.layout, on: ["a", "b"], open: bank.database) }
                == .misuse)
        try await ShardedDatabase.create(bank.layout, on: ["a"], open: bank.database)
        let shards = try await bank.open()
        #expect(try await shards.check() == ["a: rows of accounts with a wrong or no slot: 450"])
        try await shards.add("b")
        #expect(await failure { try await shards.spread(over: ["a", "b"]) } == .misuse)
        #expect(try await shards.fillSlots() == 450)
        try await shards.spread(over: ["a", "b"])
        #expect(try await shards.check() == [])
        #expect(try await bank.balances(on: ["a", "b"]).count == 450)
        #expect(try await bank.balances(on: ["b"]).count > 150)
    }

    @Test func `an emptied shard is removed, and a lost one replaced`() async throws {
        let bank = try await Bank(.sqlite, on: ["a", "b", "c"], .range(bounds: [10, 20]))
        let shards = try await bank.open()
        _ = try await shards.openAccounts(30)
        #expect(await failure { try await shards.remove("a") } == .misuse)
        try await shards.move([0], to: "b")
        try await shards.remove("a")
        #expect(await failure { try await shards.add("a") } == .misuse)
        let later = try await ShardedDatabase(["a", "b"]) { try await bank.database($0 == "c" ? "new" : $0) }
        #expect(later.shardNames == ["b", "c"])
        try await later.add("c")
        #expect(await failure { try await later.deposit(1, to: 25) } != nil)
        #expect(try await later.accept("c") == [2])
        try await later.deposit(1, to: 25)
        #expect(try await later.check() == [])
        #expect(try await later.queryAll("SELECT * FROM accounts", limit: 99).complete().count == 21)
    }

    private struct Transfer: Codable {
        let from: Int
        let to: Int
    }

    @Test func `a saga moves money between shards while they are resharded`() async throws {
        let bank = try await Bank(.sqlite, on: ["a", "b"])
        let shards = try await bank.open()
        let total = try await shards.openAccounts(20).values.reduce(0, +)
        // The entry is the step's record of having run; it has the account's key, and so moves with it.
        @Sendable func book(_ amount: Int, on account: Int, as number: Int, after earlier: Int? = nil) async throws {
            try await shards.transaction(for: account) { connection, slot in
                guard try !connection.query("SELECT 1 FROM accounts WHERE id = \(account)").isEmpty else {
                    if earlier == nil { throw SagaAbort("no such account") }
                    return
                }
                if let earlier,
                    try connection.query("SELECT 1 FROM entries WHERE account = \(account) AND number = \(earlier)")
                        .isEmpty
                {
                    return
                }
                let new = try connection.execute(
                    "INSERT INTO entries VALUES (\(account), \(number), \(slot), \(amount)) ON CONFLICT DO NOTHING")
                try connection.execute("UPDATE accounts SET balance = balance + \(amount * new) WHERE id = \(account)")
            }
        }
        let saga = Saga<Transfer>(
            "transfer",
            steps: [
                SagaStep(
                    "debit", action: { state, _ in try await book(-5, on: state.from, as: 1) },
                    compensation: { state, _ in try await book(5, on: state.from, as: 2, after: 1) }),
                SagaStep("credit", action: { state, _ in try await book(5, on: state.to, as: 3) }),
            ])
        let log = try shards.database(ofShard: "a")
        try await log.migrate(SagaCoordinator.migrations)
        let coordinator = SagaCoordinator(
            database: log, owner: "test", logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
        coordinator.register(saga)
        let running = Task { try await coordinator.run() }
        defer { running.cancel() }
        try await shards.add("c")
        async let moved = shards.spread(over: ["b", "c"])
        for from in 0..<20 {
            try await coordinator.start(saga, id: "\(from)", state: Transfer(from: from, to: from + 10))
        }
        #expect(try await moved.slotsDone > 0)
        for from in 0..<20 {
            try await eventually {
                try await coordinator.status(of: "\(from)")?.phase == (from < 10 ? .succeeded : .compensated)
            }
        }
        let balances = try await bank.balances(on: ["a", "b", "c"])
        #expect(balances.values.reduce(0, +) == total)
        #expect(balances.allSatisfy { $0.value == $0.key + ($0.key < 10 ? -5 : 5) })
    }
}
