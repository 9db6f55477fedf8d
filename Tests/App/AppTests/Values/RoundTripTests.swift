import ApusPrimitives
import ApusTesting
import Foundation
import TestSupport
import TestTiers
import Testing

/// A generated value comes back equal from every step, or is rejected at the first.
struct RoundTripTests {
    private static let seeds = Search.seeds(1, of: 1...25)

    private func expect(_ sent: [Specimen], in found: some Sequence<Specimen>, _ place: String) {
        let found = Array(found)
        #expect(found.map(\.id).sorted() == sent.map(\.id), "\(place)")
        let differences = sent.flatMap { value in value.differences(from: found.first { $0.id == value.id }) }
        #expect(differences.first == nil, "\(place)")
    }

    @Test(.tags(.engines), arguments: Tier.cases(["sqlite"], system: ["postgres"]), seeds)
    func `a value survives a request, a row, a page, an event, a saga and a job`(engine: String, seed: UInt64)
        async throws
    {
        var generator = SpecimenGenerator(seed: seed)
        let (valid, excessive) = generator.specimens(valid: Search.count(24, of: 60))
        let arrivals = Museum.Arrivals()
        try await Museum.$arrivals.withValue(arrivals) {
            try await Museum.test(on: engine) { app in
                var accepted: [Specimen] = []
                for specimen in valid + excessive {
                    let body = try specimen.request()
                    let response = try await app.request(.post, "/specimens", body: body)
                    if response.status == 422, specimen.id >= valid.count { continue }
                    #expect(response.status == 200, "\(body) got \(response.text)")
                    guard response.status == 200 else { continue }
                    accepted.append(specimen)
                    #expect(try specimen.differences(from: response.decode()) == [])
                    #expect(try await app.request(.post, "/specimens", body: body).status == 200)
                }
                try await app.settled()
                for station in Museum.stations {
                    expect(accepted, in: arrivals.specimens.withLock { $0[station] ?? [:] }.values, station)
                }
                let database = try app.database(of: Museum.Archive.self)
                for column in Specimen.scalarColumns {
                    let rising = try await pages(of: database, orderedBy: [.ascending(column), .ascending("id")])
                    let falling = try await pages(of: database, orderedBy: [.descending(column), .descending("id")])
                    expect(accepted, in: rising, "pages by \(column)")
                    #expect(falling.map(\.id) == rising.map(\.id).reversed(), "pages by \(column)")
                }
            }
        }
    }

    private func pages(of database: any SQLDatabase, orderedBy order: [SQLOrder]) async throws -> [Specimen] {
        var rows: [Specimen] = []
        var cursor: String?
        // The bound ends a cursor that does not advance.
        repeat {
            let page: SQLPage<Specimen> = try await database.page(
                "SELECT * FROM specimens", orderedBy: order, after: cursor, limit: Search.count(3, of: 1))
            rows += page.items
            cursor = page.nextCursor
        } while cursor != nil && rows.count < 200
        return rows
    }

    @Test(
        .tags(.engines),
        arguments: Tier.cases([["sqlite", "sqlite"]], system: [["sqlite", "postgres"], ["postgres", "sqlite"]]), seeds)
    func `a row survives a backup and a move`(engines: [String], seed: UInt64) async throws {
        var generator = SpecimenGenerator(seed: seed)
        let (valid, excessive) = generator.specimens(valid: Search.count(100, of: 1_000))
        let schemas = [DatabaseSchema("archive", creating: [Specimen.table])]
        let source = try await DataFixture(schemas, onServer: engines[0] == "postgres")
        var accepted = valid
        try await source.run { database in
            try await database.transaction { sql in for specimen in valid { try sql.execute(specimen.insertion) } }
            for specimen in excessive {
                do {
                    try await database.execute(specimen.insertion)
                    accepted.append(specimen)
                } catch let error as SQLError { #expect(error.code == .invalidValue) }
            }
        }
        func expectRows(in place: DataFixture, _ name: String) async throws {
            try await place.run { database in
                expect(accepted, in: try await database.query("SELECT * FROM specimens", as: Specimen.self), name)
                let lost = try await database.read { [accepted] sql in
                    try accepted.filter { try sql.query($0.lookup).isEmpty }
                }
                #expect(lost.first == nil, "\(name)")
            }
        }
        try await expectRows(in: source, "rows")

        let restored = try await DataFixture(schemas, onServer: engines[1] == "postgres")
        try await source.backup()
        try await restored.restore(from: source)
        try await expectRows(in: restored, "backup")

        let moved = try await DataFixture(schemas, onServer: engines[1] == "postgres")
        try await source.layout.move(from: source.settings.location, to: moved.settings.location) { _ in }
        try await expectRows(in: moved, "move")
    }
}
