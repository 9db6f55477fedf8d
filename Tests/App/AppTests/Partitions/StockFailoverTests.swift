import ApusPlacement
import ApusPostgres
import ApusPrimitives
import TestSupport
import TestTiers
import Testing

@testable import ApusApp
@testable import ApusStock

struct StockFailoverTests {
    @Test(.tags(.engines), arguments: Tier.cases(["sqlite"], system: ["postgres"]), [true, false])
    func `a home that forgets a loan sells nothing twice`(engine: String, restarts: Bool) async throws {
        try await SeatPartitions.run(on: databases(on: engine)) { seats in
            try await seats.add(150)
            try await seats.sync()
            try await seats.losingCommits(of: 1) { try await sell(149, in: seats) }
            if restarts { try await seats.restart(1) }
            #expect(try await seats.book(4, at: 1) == .unconfirmed)
            try await seats.sync()
            #expect(try await seats.book(4, at: 1) == .soldOut)
            #expect(try await seats.book(1, at: 1) == .sold)
            #expect(try await seats.totals() == [0, 150, 0])
            #expect(seats.hasLogged("no loan for"))
        }
    }

    @Test(.tags(.engines), arguments: Tier.cases(["sqlite"], system: ["postgres"]))
    func `a home sells without a partition that stays down, and later stops only the oversold product`(engine: String)
        async throws
    {
        try await SeatPartitions.run(on: databases(on: engine)) { seats in
            try await seats.add(150, to: ["gala", "matinee"])
            try await seats.sync()
            try await seats.losingCommits(of: 1) { try await sell(149, in: seats) }
            try await seats.restart(1, timeout: .zero)
            #expect(try await seats.book(4, at: 1) == .sold)
            try await seats.sync()
            #expect(try await seats.totals() == [0, 153, 3])
            #expect(seats.hasLogged("deficit=3"))
            #expect(try await seats.book(1, at: 1) == .soldOut)
            #expect(try await seats.book(1, of: ["matinee"], at: 1) == .sold)
            try await seats.add(5)
            #expect(try await seats.book(3, at: 1) == .soldOut)
            #expect(try await seats.book(2, at: 1) == .sold)
            try await seats.lender.dropAbsentClaims(now: 0)
            #expect(try await seats.totals() == [0, 155, 0])
            #expect(try await seats.lender.recall.pools()["gala"]?.deficit == 0)
        }
    }

    @Test(arguments: [true, false])
    func `a borrower that forgets a return does not sell those units`(restarts: Bool) async throws {
        try await SeatPartitions.run { seats in
            try await seats.add(160)
            try await seats.sync()
            try await seats.losingCommits(of: 2) {
                try #require(try await seats.book(5, at: 2) == .sold)
                let recall = try seats.lender.recall
                try await recall.withAllUnits(of: ["gala"]) { try #require(try await seats.book(120, at: 1) == .sold) }
                try await seats.sync()
            }
            if restarts { try await seats.restart(2) }
            try await seats.disconnect()
            #expect(try await seats.book(40, at: 2) == .unconfirmed)
            try await seats.sync()
            #expect(try await seats.totals() == [40, 120, 0])
            #expect(seats.hasLogged("returned=35 sold=5"))
            try await sell(40, in: seats)
            #expect(try await seats.book(1, at: 2) == .soldOut)
        }
    }

    @Test func `returned units that a borrower has sold again become the home's deficit`() async throws {
        try await SeatPartitions.run { seats in
            try await seats.add(160)
            try await seats.sync()
            try await seats.losingCommits(of: 2) {
                let recall = try seats.lender.recall
                try await recall.withAllUnits(of: ["gala"]) { try #require(try await seats.book(155, at: 1) == .sold) }
            }
            try await seats.restart(2, timeout: .zero)
            try await seats.disconnect()
            #expect(try await seats.book(8, at: 2) == .sold)
            try await seats.sync()
            #expect(try await seats.totals() == [0, 163, 3])
            #expect(try await seats.book(1, at: 2) == .soldOut)
        }
    }

    @Test func `a home that forgets a delivery recalls the units that it has lent of it`() async throws {
        try await SeatPartitions.run { seats in
            try await seats.add(10)
            try await seats.sync()
            try await seats.losingCommits(of: 1) {
                try await seats.add(990)
                try await seats.sync()
                try #require(try await seats.book(4, at: 2) == .sold)
            }
            try await seats.sync()
            #expect(try await seats.totals() == [6, 4, 0])
            #expect(try await seats.book(7, at: 2) == .soldOut)
        }
    }

    @Test func `a home that forgets products gets them back without stock`() async throws {
        try await SeatPartitions.run { seats in
            try await seats.losingCommits(of: 1) {
                try await seats.add(100, to: (0..<120).map { "c\($0)" } + ["gala"])
                try await seats.sync()
                try await eventually { (try? await seats.book(7, at: 2)) == .sold }
            }
            try await seats.sync()
            try await eventually { try await seats.lender.recall.pools(of: "gala")["gala"]?.oversold == 7 }
            #expect(try await seats.lender.recall.pools().count == 121)
            #expect(seats.hasLogged("the home has lost changes of products"))
            try await seats.sync()
            #expect(try await seats.book(1, at: 2) == .soldOut)
            try await seats.add(10, to: ["gala", "new"])
            try await seats.sync()
            #expect(try await seats.book(3, of: ["gala", "new"], at: 2) == .sold)
        }
    }

    @Test(arguments: 1...2)
    func `the loans of products that are no longer in use are repaired too`(victim: Int) async throws {
        let ids = (0..<StockWorkingSet.maxChanged + 2 * StockWorkingSet.maxShared).map { "c\($0)" }
        try await SeatPartitions.run { seats in
            try await seats.add(3, to: ids)
            try await eventually {
                try await seats.sync()
                return (try? await seats.book(1, of: Array(ids.suffix(1)), at: 2)) == .sold
            }
            try await seats.sync()
            try await seats.losingCommits(of: victim) {
                try #require(try await seats.book(2, of: ids, at: 2) == .sold)
                try await seats.sync()
            }
            try await seats.sync()
            let pools = try await seats.lender.recall.pools().values
            #expect(pools.map(\.totalSold).reduce(0, +) == (victim == 1 ? 2 * Int64(ids.count) + 1 : 1))
            #expect(pools.allSatisfy { $0.supply == 3 && $0.availableElsewhere == 0 })
        }
    }

    @Test func `restarts report no loss`() async throws {
        try await SeatPartitions.run { seats in
            try await seats.add(150)
            try await seats.sync()
            for number in [1, 2, 1] {
                try #require(try await seats.book(9, at: 2) == .sold)
                try await seats.restart(number)
                try await seats.sync()
                #expect(try await seats.book(1, at: 1) == .sold)
            }
            #expect(seats.log.withLock { $0 } == [])
        }
    }

    @Test(arguments: [true, false])
    func `the units of a partition that was given up return home`(changesStock: Bool) async throws {
        try await SeatPartitions.run { seats in
            try await seats.add(160)
            try await seats.sync()
            try await seats.disconnect()
            try await seats.restart(1)
            seats.conditions.withLock { $0.isGivenUp = true }
            #expect(try await seats.book(160, at: 1) == .unconfirmed)
            if changesStock {
                try await seats.lender.recall.withAllUnits(of: ["gala"]) {}
            } else {
                try await seats.lender.dropAbsentClaims(now: 0)
            }
            #expect(seats.hasLogged("units=40"))
            // Its process may still run.
            try await seats.sync()
            #expect(try await seats.book(1, at: 2) == .unconfirmed)
            #expect(try await seats.book(160, at: 1) == .sold)
        }
    }

    @Test func `the units of a lost partition that has sold some stay unsold until the stock is changed`() async throws
    {
        try await SeatPartitions.run { seats in
            try await seats.add(160)
            try await seats.sync()
            try #require(try await seats.book(5, at: 2) == .sold)
            try await seats.sync()
            try await seats.disconnect()
            seats.conditions.withLock { $0.isGivenUp = true }
            try await seats.lender.dropAbsentClaims(now: 0)
            #expect(seats.hasLogged("without reporting them"))
            #expect(try await seats.book(121, at: 1) == .unconfirmed)
            try await seats.lender.recall.withAllUnits(of: ["gala"]) {}
            #expect(try await seats.book(155, at: 1) == .sold)
        }
    }

    @Test func `a verification admits each product that all peers have covered, and only progress extends it`() {
        let start = MonotonicTime(nanoseconds: 0)
        var verification = StockVerification(round: 7, peers: [2, 3], now: start)
        verification.record(["a", "b"], from: 2, round: 6, isLast: true, now: start)
        verification.record([], from: 3, round: 7, isLast: true, now: start)
        #expect(!verification.admits("a"))
        verification.record(["a"], from: 2, round: 7, isLast: false, now: start + .seconds(5))
        verification.record(["a"], from: 2, round: 7, isLast: false, now: start + .seconds(9))
        #expect(verification.expire(peers: [2, 3], now: start + .seconds(14)) == [])
        #expect(verification.admits("a") && !verification.admits("b"))
        #expect(verification.expire(peers: [2, 3], now: start + .seconds(15)) == [2])
        #expect(verification.admits("b"))
    }

    @Test func `a verification without a timeout waits until its peers respond or are given up`() {
        let start = MonotonicTime(nanoseconds: 0)
        var verification = StockVerification(round: 7, peers: [2, 3], timeout: nil, now: start)
        #expect(verification.expire(peers: [2, 3], now: start + .seconds(86_400)) == [])
        verification.record([], from: 3, round: 7, isLast: true, now: start)
        #expect(!verification.admits("a"))
        #expect(verification.expire(peers: [3], now: start) == [])
        #expect(verification.admits("a"))
    }

    @Test(.tags(.system)) func `a transaction that is older than a loan reports no loss`() async throws {
        let databases = try #require(try await databases(on: "postgres", takingTurns: false))
        try await SeatPartitions.run(on: databases) { seats in
            try await seats.add(150)
            let table = try seats.lender.recall.table
            let slow = try await SlowTransaction.start(in: databases[0]) { _ in
            } end: {
                _ = try StockBatch(of: ["gala"], in: table, $0)
            }
            try await seats.sync()
            try await slow.finish()
            #expect(!seats.hasLogged("lacks the last change"))
        }
    }

    @Test func `no batch looks for a loan before its commit`() async throws {
        try await SeatPartitions.run { seats in
            let recall = try seats.lender.recall
            let loan = StockGate.Mark(productID: "gala", borrower: 3, progress: 1)
            let database = try SQLiteDatabase.inMemory()
            let seen = Locked<[StockGate.Mark?]>([])
            let observed = ObservedDatabase(base: database) { seen.withLock { $0.append(recall.gate.mark) } }
            try await seats.disconnect()
            try await recall.gate.transaction(in: observed) { _ in recall.gate.note(loan) }
            #expect(seen.withLock { $0 } == [nil])
            #expect(recall.gate.mark == loan)
        }
    }

    /// Calls `beforeCommit` after the body of each transaction.
    private struct ObservedDatabase: SQLDatabase {
        let base: SQLiteDatabase
        let beforeCommit: @Sendable () -> Void

        func read<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
            try await base.read(body)
        }

        func transaction<T: Sendable>(_ body: @escaping @Sendable (any SQLConnection) throws -> T) async throws -> T {
            try await base.transaction { connection in
                defer { beforeCommit() }
                return try body(connection)
            }
        }

        func migrate(_ migrations: [SQLMigration]) async throws { try await base.migrate(migrations) }
    }

    /// Makes the borrower sell more than its share.
    private func sell(_ units: Int64, in seats: SeatPartitions) async throws {
        let recall = try seats.lender.recall
        // The home lends a claim all its units, so the share must return first. A top-up may come in between.
        try await eventually {
            try await recall.withAllUnits(of: ["gala"]) {}
            return try await seats.book(units, at: 2) == .sold
        }
    }

    private func databases(on engine: String, takingTurns: Bool = true) async throws -> [any SQLDatabase]? {
        guard engine == "postgres" else { return nil }
        var databases: [any SQLDatabase] = []
        for _ in 1...2 {
            var settings = PostgresDatabase.Settings()
            settings.schema = "s\(UInt64.random(in: 0 ... .max))"
            settings.writesTakeTurns = takingTurns
            let address = try await PostgresAddress(PostgresServer.shared.url())
            databases.append(try await PostgresDatabase(address, settings: settings))
        }
        return databases
    }
}
