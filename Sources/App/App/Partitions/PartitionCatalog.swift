import ApusPlacement
import Foundation

/// The partitions of an application, and the assignment of slots to them. The first partition stores it.
struct PartitionCatalog: Codable, Sendable, Equatable {
    static let table: String = "apus_partition_catalog"

    /// Distinguishes this installation's partitions from those of any other.
    var identity: String = UUID().uuidString
    var components: [String]
    /// Increases with every change.
    var version: Int = 1
    /// The partitions in ascending order. A partition that has no slot in `goal` is being removed.
    var members: [Member] = [Member(number: 1)]
    /// Numbers are never used again.
    var nextNumber: Int = 2
    /// The partition of each slot before the current resharding.
    var origin: [Int] = Array(repeating: 1, count: PartitionRoute.slotCount)
    /// The partition of each slot after it.
    var goal: [Int] = Array(repeating: 1, count: PartitionRoute.slotCount)
    /// The version in which the latest resharding began; nil if none was recorded.
    var startVersion: Int?
    /// Nil unless the current resharding was cancelled.
    var cancellation: Cancellation?

    var isResharding: Bool { origin != goal || cancellation != nil }

    /// Returns nil if the data is not partitioned yet.
    static func read(from table: String = Self.table, _ connection: any SQLConnection) throws -> PartitionCatalog? {
        guard let text: String = try connection.queryValue("SELECT catalog FROM \(raw: table)") else { return nil }
        guard let catalog = try? JSONDecoder().decode(Self.self, from: Data(text.utf8)),
            catalog.origin.count == PartitionRoute.slotCount, catalog.goal.count == PartitionRoute.slotCount
        else { throw SQLError(.corrupt, "the catalog of the partitions is damaged") }
        return catalog
    }

    /// Stores it as the next version. Returns false if the stored one has changed since this one was read.
    @discardableResult
    func write(_ connection: any SQLConnection) throws -> Bool {
        guard try Self.read(connection)?.version ?? version == version else { return false }
        var next = self
        next.version += 1
        try next.replace(in: Self.table, connection)
        return true
    }

    func succeeds(_ other: PartitionCatalog) -> Bool { identity == other.identity && version > other.version }

    /// Stores this version unchanged, whatever the table has.
    func replace(in table: String, _ connection: any SQLConnection) throws {
        let text = String(decoding: try JSONEncoder().encode(self), as: UTF8.self)
        try connection.execute("DELETE FROM \(raw: table)")
        try connection.execute("INSERT INTO \(raw: table) (catalog) VALUES (\(text))")
    }
}
