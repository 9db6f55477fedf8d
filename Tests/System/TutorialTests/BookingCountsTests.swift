import ApusApp
import Foundation
import TestSupport
import TestTiers
import Testing

/// Bounds the work of a booking in the built example, which tunes nothing. Alone, a booking takes at least five commits.
struct BookingCountsTests {
    private static let buyers = 128
    /// The bounds leave room for a busy machine, whose batches are smaller. An idle one takes 0.2, 3.7 and 2,200.
    private static let maxCommits: Double = 1
    private static let maxRoundTrips: Double = 7
    /// The bound for the debug build.
    private static let maxAllocations: Double = 4_000

    @Test func `concurrent bookings share their commits on SQLite`() async throws {
        let counts: SQLCounts = try await countsPerBooking(in: TicketsSystem(), on: "sqlite").sql
        print("a booking takes \(counts.commits) commits on SQLite")
        #expect(counts.commits > 0 && counts.commits <= Self.maxCommits, "a booking takes \(counts.commits) commits")
    }

    @Test(.tags(.system))
    func `the commits, round trips and allocations of a booking are bounded on PostgreSQL`() async throws {
        let system = try await TicketsSystem()
        system.variables["DATABASE_URL"] = try await PostgresServer.shared.newDatabase()
        let counter = try await AllocationCounter()
        system.variables.merge(counter.variables) { _, preloading in preloading }
        let (sql, allocations) = try await countsPerBooking(in: system, on: "postgresql", rounds: 4) {
            Double(try counter.count())
        }
        let summary = "a booking takes \(sql) and \(allocations) allocations on PostgreSQL"
        print(summary)
        #expect(sql.commits > 0 && sql.commits <= Self.maxCommits, "\(summary)")
        #expect(sql.roundTrips > 0 && sql.roundTrips <= Self.maxRoundTrips, "\(summary)")
        #expect(allocations > 0 && allocations <= Self.maxAllocations, "\(summary)")
    }

    /// Returns the counts of the round of bookings that allocated least.
    ///
    /// Each PostgreSQL connection prepares a statement when it first runs it, which takes about 5,500 allocations. The
    /// round in which that happens depends on timing, so a single round does not show the cost of a booking.
    ///
    /// - Parameter allocationsSoFar: returns the count of the process.
    private func countsPerBooking(
        in system: TicketsSystem, on engine: String, rounds: Int = 1,
        allocationsSoFar: () throws -> Double = { 0 }
    ) async throws -> (sql: SQLCounts, allocations: Double) {
        // The times of the scheduler suit a release build, and a debug build on a busy machine is many times slower.
        system.variables["APUS_SQL_BATCH_WAIT_MS"] = "500"
        system.variables["APUS_METRICS_TOKEN"] = "token-of-the-scraper"
        var counts: [(sql: SQLCounts, allocations: Double)] = []
        try await system.running {
            let client: TicketsClient = try await system.client("ada")
            let mailer: StoredDatabase = try await system.database(of: "mailer")
            defer { mailer.close() }
            // The first bookings also open connections and prepare statements.
            try await bookAll(from: 0, as: client, in: system, mailer: mailer)
            for round in 1...rounds {
                let before: SQLCounts = try await sqlCounts(of: engine, at: client)
                let earlier: Double = try allocationsSoFar()
                try await bookAll(from: round * Self.buyers, as: client, in: system, mailer: mailer)
                let allocations: Double = try allocationsSoFar() - earlier
                let after: SQLCounts = try await sqlCounts(of: engine, at: client)
                counts.append((after.since(before, per: Self.buyers), allocations / Double(Self.buyers)))
            }
        }
        return try #require(counts.min { $0.allocations < $1.allocations })
    }

    /// Books a seat for each buyer concurrently, and returns when all have their mails.
    private func bookAll(from first: Int, as client: TicketsClient, in system: TicketsSystem, mailer: StoredDatabase)
        async throws
    {
        let port: Int = client.bookingsPort
        var buyers: [(id: Int, connection: RawConnection)] = []
        for id in first..<(first + Self.buyers) {
            let connection: RawConnection = try await RawConnection.connect(port: port)
            buyers.append((id: id, connection: connection))
        }
        // All requests arrive together, however slowly this test sends them.
        try await system.pausing("bookings") {
            for (id, connection) in buyers {
                let text: String = client.text(of: "PUT /bookings/\(id)", to: port, body: #"{"seat":"S\#(id)"}"#)
                try await connection.send(text)
            }
        }
        for (id, connection) in buyers {
            let response: RawResponse = try await connection.response(within: .seconds(60))
            await connection.close()
            // A starved process may miss a deadline.
            if response.status != 200 { try await client.book(id, "S\(id)") }
        }
        // Polling through the process would add to its counts.
        try await eventually {
            let rows: [SQLRow] = try await mailer.database.query("SELECT COUNT(*) FROM mails")
            return try rows[0].decode(at: 0, as: Int.self) == first + Self.buyers
        }
    }

    private func sqlCounts(of engine: String, at client: TicketsClient) async throws -> SQLCounts {
        var scraper: TicketsClient = client
        scraper.token = "token-of-the-scraper"
        let response: RawResponse = try await scraper.send("GET /metrics", to: client.bookingsPort)
        try #require(response.status == 200, "\(response)")
        return SQLCounts(of: engine, in: response.bodyText)
    }
}
