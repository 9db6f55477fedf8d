import ApusSQL
import Foundation

extension ShardedDatabase {
    /// Turns databases that have the tables of `layout` into shards, and divides the slots among them. It is safe to
    /// repeat, even after a crash, but must not run concurrently with a different first shard.
    ///
    /// The tables must be empty, unless a single shard adopts an existing database. Call `fillSlots` after that.
    ///
    /// - Parameter pinned: the shards of some slots, which override the scheme's placement.
    /// - Throws: `SQLError`: `misuse` if the layout is invalid or differs from that of the shards; `cannotOpen` for a
    ///   shard that has been in use and is now empty.
    public static func create(
        _ layout: ShardLayout, on names: [String], pinning pinned: [Int: String] = [:], open: @escaping Open
    ) async throws {
        try check(names)
        try layout.validate()
        guard pinned.allSatisfy({ names.contains($1) && (0..<layout.slotCount).contains($0) }) else {
            throw SQLError(.misuse, "a pinned slot, or its shard, does not exist")
        }
        var charter = ShardCharter(identity: UUID().uuidString, layout: layout, founders: names)
        var databases: [String: any SQLDatabase] = [:]
        var (new, witnessed) = ([String](), [String: Int64]())
        for name in names {
            let database = try await open(name)
            databases[name] = database
            if let found = try await ShardSession.charter(of: database, named: name) {
                charter.identity = found.identity
                guard found == charter else { throw taken(name) }
                for row in try await database.query("SELECT name, pulse FROM apus_shard_members") {
                    let member: String = try row.decode(at: 0)
                    witnessed[member] = max(witnessed[member] ?? 0, try row.decode(at: 1))
                }
            } else {
                new.append(name)
                try await checkTables(of: layout, in: database, name, mayHaveRows: names.count == 1)
            }
        }
        for name in new where (1..<Shard.removed).contains(witnessed[name] ?? 0) {
            // A concurrent call may have set it up meanwhile.
            guard let database = databases[name], try await ShardSession.charter(of: database, named: name) == nil
            else { continue }
            throw SQLError(
                .cannotOpen,
                "shard \(name) is missing or empty: restore it from a backup; or, to start afresh without its rows, run "
                    + "`apus shards add \(name)` and `apus shards accept \(name)`")
        }
        let placement = layout.placement(on: names)
        for name in names {
            guard let database = databases[name] else { continue }
            let slots = placement.indices.filter { pinned[$0] ?? placement[$0] == name }
            let found = try await enroll(database, as: name, in: charter, owning: slots, members: names)
            // The first shard's identity wins if several processes run this concurrently.
            if name == names[0] { charter.identity = found.identity }
            guard found == charter else { throw taken(name) }
        }
        try await ShardedDatabase(names) { [databases] name in
            if let database = databases[name] { database } else { try await open(name) }
        }.checkpoint()
    }

    /// Adds a database whose tables exist and are empty as a shard without slots. It is safe to repeat.
    ///
    /// It also replaces a shard that was lost without a backup. Call `accept` after that.
    public func add(_ name: String) async throws {
        let members = Set(shardNames + [name]).sorted()
        try Self.check(members)
        guard !known.contains(where: { $0.name == name && $0.pulse == Shard.removed }) else {
            throw SQLError(.misuse, "\(name) is the name of a shard that was removed; choose another")
        }
        let database = try await open(name)
        if try await ShardSession.charter(of: database, named: name) == nil {
            try await Self.checkTables(of: layout, in: database, name, mayHaveRows: false)
        }
        guard try await Self.enroll(database, as: name, in: charter, owning: [], members: members) == charter else {
            throw Self.taken(name)
        }
        _ = shard(name)
        await checkpoint()
    }

    /// Removes a shard that has no slots, even if it is unavailable. Its name cannot be reused.
    ///
    /// - Throws: `SQLError.Code.misuse` unless other shards that respond own all slots, and none is moving.
    public func remove(_ name: String) async throws {
        let (leaver, reports) = (try member(name), await pollShards())
        let others = reports.filter { $0.key != name }.values.compactMap { try? $0.get() }
        let inUse = SQLError(.misuse, "shard \(name) may still have slots; `apus shards spread` over the others first")
        guard Set(others.flatMap { $0.records.filter { $0.value.state == .owned }.keys }).count == layout.slotCount
        else {
            throw inUse
        }
        if case .success = reports[name] {
            // After this commit, the shard rejects any move that has just begun.
            try await leaver.transaction { connection in
                guard try connection.query("SELECT 1 FROM apus_shard_slots WHERE state <> 'gone'").isEmpty else {
                    throw inUse
                }
                try connection.execute("UPDATE apus_shard SET pulse = -1")
            }
        }
        leaver.recordPulse(Shard.removed)
        await checkpoint()
    }

    /// Sets the column `slot` wherever it is `NULL` in the first shard, in short transactions, while the database is in use.
    ///
    /// - Returns: the number of rows.
    /// - Throws: `SQLError`: `invalidValue` for a key of another kind.
    @discardableResult
    public func fillSlots() async throws -> Int {
        var count = 0
        for table in layout.tables {
            var filled = 0
            repeat {
                filled = try await shard(charter.founders[0]).transaction { [layout] connection in
                    let (name, key): (SQLQuery, SQLQuery) = ("\(raw: table.name)", "\(raw: table.key)")
                    let rows = try connection.query(
                        "SELECT \(key) FROM \(name) WHERE slot IS NULL LIMIT \(SlotRows.pageRows)")
                    return try rows.reduce(0) { sum, row in
                        let slot = try layout.slot(of: row.values[0])
                        return try sum
                            + connection.execute(
                                "UPDATE \(name) SET slot = \(slot) WHERE slot IS NULL AND \(key) = \(row.values[0])")
                    }
                }
                count += filled
            } while filled > 0
        }
        return count
    }

    private static func taken(_ name: String) -> SQLError {
        SQLError(.misuse, "\(name) is a shard already, of another set or with another layout")
    }

    private static func checkTables(
        of layout: ShardLayout, in database: any SQLDatabase, _ name: String, mayHaveRows: Bool
    ) async throws {
        for table in layout.tables {
            let rows: [SQLRow]
            do {
                rows = try await database.query("SELECT slot, \(raw: table.key) FROM \(raw: table.name) LIMIT 1")
            } catch let error as SQLError where error.code == .invalidStatement {
                throw SQLError(.misuse, "\(name) needs the table \(table.name) with the columns slot and \(table.key)")
            }
            guard rows.isEmpty || mayHaveRows else {
                throw SQLError(.misuse, "\(name) has rows in \(table.name); only a single first shard may")
            }
            for row in rows { _ = try layout.key(row.values[1]) }
        }
    }

    /// - Returns: the charter that the database has afterwards.
    private static func enroll(
        _ database: any SQLDatabase, as name: String, in charter: ShardCharter, owning slots: [Int], members: [String]
    ) async throws -> ShardCharter {
        try await database.migrate(migrations)
        let text = String(decoding: try JSONEncoder().encode(charter), as: UTF8.self)
        try await database.transaction { connection in
            guard try connection.query("SELECT 1 FROM apus_shard").isEmpty else { return }
            try connection.execute(
                "INSERT INTO apus_shard (name, format, charter, pulse) VALUES (\(name), \(ShardCharter.format), \(text), 0)"
            )
            for member in members { try ShardSession.witness(0, of: member, connection) }
            for slot in slots { try ShardSession.write(SlotRecord(state: .owned, epoch: 1), of: slot, connection) }
        }
        guard let found = try await ShardSession.charter(of: database, named: name) else { throw taken(name) }
        return found
    }
}
