import ApusPostgres
import ApusSQL
import Foundation

/// The one row that says whether a service's data is in use at a site. A site that was never part of a move has none.
///
/// Wherever it is not in use its tables are renamed, so that no statement of any process can reach them.
struct Residence: Sendable {
    enum State: String, SQLBindable, SQLDecodable {
        /// To `moved`, by the commit that decides a move.
        case live
        /// To `arriving`, when the data comes back.
        case moved
        /// Still at its origin. To `live` once its origin says `moved`, with the same `move`.
        case arriving
        /// From a backup. To `live` once all services are restored.
        case restoring
    }

    /// Stays with the data over all moves, so that nobody is led to, or overwrites, the data of another shop.
    let identity: String
    var state = State.live
    var move = ""
    /// Where the data went, or comes from: `DataLocation.secretText`.
    var other = ""
}

extension DataSite {
    private static let parked = "parked_"
    private static let maxMoves = 16

    func residence(_ connection: any SQLConnection) throws -> Residence? {
        guard try tables(connection).contains("shop_residence") else { return nil }
        return try connection.queryOne("SELECT * FROM shop_residence").map {
            Residence(
                identity: try $0.decode("identity"), state: try $0.decode("state"), move: try $0.decode("move"),
                other: try $0.decode("other"))
        }
    }

    /// Writes the row, and puts the tables in use.
    func settle(_ identity: String, _ connection: any SQLConnection) throws {
        for table in try tables(connection) where table.hasPrefix(Self.parked) {
            try connection.execute(
                "ALTER TABLE \(raw: table) RENAME TO \(raw: String(table.dropFirst(Self.parked.count)))")
        }
        try write(Residence(identity: identity), connection)
    }

    /// Writes the row, and puts the tables out of use.
    func park(_ tables: [String], as residence: Residence, _ connection: any SQLConnection) throws {
        // The row may hold a password.
        if !isOnServer { Self.makePrivate(description) }
        for table in tables {
            try connection.execute("ALTER TABLE \(raw: table) RENAME TO \(raw: Self.parked + table)")
        }
        try write(residence, connection)
    }

    /// Puts the tables in use, unless somebody else has dealt with `expected` meanwhile.
    func activate(_ expected: Residence) async throws {
        try await database.transaction { [self] connection in
            guard let found = try residence(connection), found.state == expected.state, found.move == expected.move
            else { return }
            try settle(found.identity, connection)
        }
    }

    /// The site where the data is in use: this one, or a newly opened one. Completes a move whose mover has died after deciding it.
    func current() async throws -> DataSite {
        var (site, previous): (DataSite, Residence?) = (self, nil)
        do {
            for _ in 0..<Self.maxMoves {
                guard let pointer = try await site.pointer(after: previous) else { return site }
                let next = try await open(DataLocation(pointer.other, from: "\(site)"))
                if site !== self { site.close() }
                (site, previous) = (next, pointer)
            }
            throw DataFailure("\(self) leads over more than \(Self.maxMoves) moves; name the current place of the data")
        } catch {
            if site !== self { site.close() }
            throw error
        }
    }

    /// As `current`, and closes this site if it is not the one.
    func orWhereverItWent() async throws -> DataSite {
        var found: DataSite?
        defer { if found !== self { close() } }
        found = try await current()
        return found ?? self
    }

    private func open(_ location: DataLocation) async throws -> DataSite {
        do {
            return try await DataSite(part, shard: shard, at: location, for: purpose)
        } catch let error as SQLError where error.code == .cannotOpen {
            // The password may have changed since the move, and be in the environment now.
            guard case .server(let address, _) = location,
                let site = try? await DataSite(part, shard: shard, at: .server(address.withoutPassword), for: purpose)
            else { throw SQLError(.cannotOpen, "the data has moved to \(error.message), or give --database") }
            return site
        }
    }

    /// Nil when the data is in use here.
    private func pointer(after previous: Residence?) async throws -> Residence? {
        let found = try await database.read { try self.residence($0) }
        if let previous, found?.identity != previous.identity {
            throw DataFailure(
                "after `shop move`, the data of \(part) should be in \(self), which is empty or has other data")
        }
        guard let found, found.state != .live else { return nil }
        guard found.state != .restoring else {
            throw DataFailure("the restore into \(location) is incomplete; run `shop restore` again")
        }
        guard found.state == .arriving, previous?.state == .moved, previous?.move == found.move else { return found }
        try await activate(found)
        return nil
    }

    private func write(_ residence: Residence, _ connection: any SQLConnection) throws {
        try connection.execute(
            "CREATE TABLE IF NOT EXISTS shop_residence (identity TEXT, state TEXT, move TEXT, other TEXT)")
        try connection.execute("DELETE FROM shop_residence")
        try connection.execute(
            "INSERT INTO shop_residence VALUES (\(residence.identity), \(residence.state), \(residence.move), \(residence.other))"
        )
    }
}
