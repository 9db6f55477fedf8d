/// The progress of a `ComponentCopy`, which the target stores in `apus_partition_cursors`.
struct CopyCursors: Sendable, Equatable {
    /// The name of the row with the log's identity and position. The other rows have the name of a group.
    private static let logName: String = ""

    /// The identity of the source's log, and the slots that are copied with it. Without it, the copy begins again.
    var log: String?
    var slots: Set<Int> = []
    /// The sequence number up to which the log was applied.
    var position: Int = 0
    /// The last ID that was scanned in each group, or nil once the scan of the group is complete.
    var scans: [String: RowID?] = [:]

    /// Returns whether a copy can continue from here.
    func describe(_ arriving: Set<Int>, in log: String) -> Bool { self.log == log && arriving.isSubset(of: slots) }

    func write(for source: Int, _ connection: any SQLConnection) throws {
        let head: String? = log.map { ([$0] + slots.sorted().map(String.init)).joined(separator: " ") }
        let rows: [(name: String, id: SQLValue)] =
            [(Self.logName, head.map(SQLValue.text) ?? .null)] + scans.map { ($0.key, $0.value?.sqlValue() ?? .null) }
        try connection.execute(each: ["DELETE FROM apus_partition_cursors WHERE source = \(source)"])
        try connection.execute(each: rows) {
            "INSERT INTO apus_partition_cursors (source, name, id, position) VALUES (\(source), \($0.name), \($0.id), \(position))"
        }
    }
}

extension CopyCursors {
    init(of source: Int, _ connection: any SQLConnection) throws {
        self.init()
        for row in try connection.query(
            "SELECT name, id, position FROM apus_partition_cursors WHERE source = \(source)")
        {
            let name: String = try row.decode(at: 0)
            guard name == Self.logName else {
                scans.updateValue(try row.decode(at: 1, as: RowID?.self), forKey: name)
                continue
            }
            let words: [Substring] = try row.decode(at: 1, as: String?.self)?.split(separator: " ") ?? []
            log = words.first.map(String.init)
            slots = Set(words.dropFirst().compactMap { Int($0) })
            position = try row.decode(at: 2)
        }
    }
}
