import TestSupport
import TestTiers
import Testing

@testable import ApusApp
@testable import ApusStock

/// A migration runs in every partition, so the units that it adds appear at the borrower too.
struct UnlentStockTests {
    private func run(onServer: Bool, _ body: (SeatPartitions, [any SQLDatabase]) async throws -> Void) async throws {
        let fixtures: [DataFixture] = [
            try await DataFixture([DatabaseSchema("a")], onServer: onServer),
            try await DataFixture([DatabaseSchema("a")], onServer: onServer),
        ]
        try await fixtures[0].run { home in
            try await fixtures[1].run { borrower in
                try await SeatPartitions.run(on: [home, borrower]) { try await body($0, [home, borrower]) }
            }
        }
    }

    /// Sells single seats until the partition has none, and returns their number.
    private func sellAll(_ seats: SeatPartitions, of id: String = "gala", at number: Int) async throws -> Int {
        var count: Int = 0
        while try await seats.book(1, of: [id], at: number) == .sold { count += 1 }
        return count
    }

    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]))
    func `added units are sold once, even while the home is unreachable`(onServer: Bool) async throws {
        try await run(onServer: onServer) { seats, databases in
            try await seats.add(100)
            try await seats.sync()
            #expect(try await seats.book(1, at: 2) == .sold)
            try await seats.sync()
            try await seats.disconnect()
            for database in databases {
                try await database.execute("UPDATE concerts SET initial = initial + 10, available = available + 10")
            }
            for number in 1...2 { try await seats.restart(number, timeout: .zero) }
            try await seats.disconnect()
            #expect(try await 1 + sellAll(seats, at: 1) + sellAll(seats, at: 2) == 110)
            try await seats.sync()
            #expect(try await seats.totals() == [0, 110, 0])
        }
    }

    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]))
    func `subtracted units are missing once`(onServer: Bool) async throws {
        try await run(onServer: onServer) { seats, databases in
            try await seats.add(100)
            try await seats.sync()
            #expect(try await seats.book(1, at: 2) == .sold)
            try await seats.sync()
            try await seats.disconnect()
            for database in databases {
                try await database.execute("UPDATE concerts SET initial = initial - 10, available = available - 10")
            }
            for number in 1...2 { try await seats.restart(number, timeout: .zero) }
            try await seats.disconnect()
            #expect(try await 1 + sellAll(seats, at: 1) + sellAll(seats, at: 2) == 90)
            try await seats.sync()
            #expect(try await seats.totals() == [0, 90, 0])
        }
    }

    @Test(.tags(.engines), arguments: Tier.cases([false], system: [true]))
    func `a seeded product has its units and its sales at the home only`(onServer: Bool) async throws {
        try await run(onServer: onServer) { seats, databases in
            try await seats.disconnect()
            for database in databases {
                try await database.execute("INSERT INTO concerts VALUES ('gala', 12, 10, 0, 2, 1)")
            }
            for number in 1...2 { try await seats.restart(number) }
            try await seats.sync()
            #expect(try await databases[1].query("SELECT 1 FROM concerts WHERE initial <> 0").isEmpty)
            #expect(try await sellAll(seats, at: 2) == 10)
            try await seats.sync()
            #expect(try await seats.totals() == [0, 12, 0])
        }
    }
}
