import ApusSQL

/// The status of one shard, for an operator.
public struct ShardStatus: Sendable {
    public let name: String
    /// The slots that it serves.
    public var slots: [Int] = []
    /// A line for each slot that is being moved, such as "slot 7: leaving (b)".
    public var moves: [String] = []
    /// The error that makes the shard unusable. If it is set, the lists are empty.
    public var failure: (any Error)?
}

extension ShardedDatabase {
    private static let checkedKeys = 5_000

    /// Returns the status of each shard.
    public func status() async -> [ShardStatus] {
        await pollShards().sorted { $0.key < $1.key }.map { name, report in
            switch report {
            case .failure(let error): return ShardStatus(name: name, failure: error)
            case .success(let report):
                let records = report.records.sorted { $0.key < $1.key }
                return ShardStatus(
                    name: name, slots: records.filter(\.value.serves).map(\.key),
                    moves: records.filter { ![.owned, .gone].contains($0.value.state) }.map {
                        "slot \($0.key): \($0.value.state) (\($0.value.peer))"
                    })
            }
        }
    }

    /// Reads every key of every shard, and checks that each slot has one owner and is not moving, and that each row is
    /// in the right slot and shard.
    ///
    /// - Returns: a line for each problem. A move in progress counts as one.
    public func check() async throws -> [String] {
        let shards = await status()
        var findings: [String] = []
        for shard in shards {
            if let failure = shard.failure {
                findings.append("\(shard.name): \((failure as? SQLError)?.message ?? "\(failure)")")
                continue
            }
            findings += shard.moves.map { "\(shard.name): a move is not complete, \($0)" }
            for table in layout.tables {
                let count = try await misplacedRows(of: table, on: shard.name)
                if count > 0 {
                    findings.append("\(shard.name): rows of \(table.name) with a wrong or no slot: \(count)")
                }
            }
        }
        guard shards.allSatisfy({ $0.failure == nil }) else { return findings }
        let owners = Dictionary(grouping: shards.flatMap { shard in shard.slots.map { ($0, shard.name) } }, by: \.0)
        for slot in 0..<layout.slotCount where owners[slot]?.count != 1 {
            findings.append(
                "slot \(slot) is served by \(owners[slot]?.map(\.1).joined(separator: " and ") ?? "no shard")")
        }
        return findings
    }

    private func misplacedRows(of table: ShardLayout.Table, on name: String) async throws -> Int {
        let (source, key): (SQLQuery, SQLQuery) = ("\(raw: table.name)", "\(raw: table.key)")
        var count: Int = try await shard(name).query(
            "SELECT COUNT(*) FROM \(source) WHERE slot IS NULL OR \(key) IS NULL")[0]
            .decode(at: 0)
        var condition: SQLQuery = "slot IS NOT NULL"
        while true {
            let (rows, records) = try await shard(name).use { [condition] session in
                try await session.database.read { connection in
                    let rows = try connection.query(
                        """
                        SELECT slot, \(key), COUNT(*) FROM \(source) WHERE \(condition) AND \(key) IS NOT NULL
                        GROUP BY slot, \(key) ORDER BY slot, \(key) LIMIT \(Self.checkedKeys)
                        """)
                    return (rows, try session.records(connection))
                }
            }
            guard let last = rows.last else { return count }
            for row in rows {
                let slot = try? layout.slot(of: row.values[1])
                if slot == nil || slot != Int.decode(row.values[0])
                    || slot.flatMap({ records[$0]?.state }) ?? .gone == .gone
                {
                    count += try row.decode(at: 2, as: Int.self)
                }
            }
            condition = "(slot, \(key)) > (\(last.values[0]), \(last.values[1]))"
        }
    }
}
