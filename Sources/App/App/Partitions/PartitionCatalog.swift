import ApusPlacement
import Foundation

/// The partitions of an application, and the assignment of slots to them. The first partition stores it.
struct PartitionCatalog: Codable, Sendable, Equatable {
    /// Distinguishes this installation's partitions from those of any other.
    var identity: String = UUID().uuidString
    /// The names of the partitioned components.
    var components: [String]
    /// Increases with every change.
    var version: Int = 1
    /// In ascending order. One that has no slot in `goal` is being removed.
    var members: [Member] = [Member(number: 1)]
    /// Numbers are never used again.
    var nextNumber: Int = 2
    /// The partition of each slot before the current resharding.
    var origin: [Int] = Array(repeating: 1, count: PartitionRoute.slotCount)
    /// The partition of each slot after it.
    var goal: [Int] = Array(repeating: 1, count: PartitionRoute.slotCount)

    var isResharding: Bool { origin != goal }

    /// Returns nil if the data is not partitioned yet.
    static func read(_ connection: any SQLConnection) throws -> PartitionCatalog? {
        guard let text: String = try connection.queryValue("SELECT catalog FROM apus_partition_catalog") else {
            return nil
        }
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
        let text = String(decoding: try JSONEncoder().encode(next), as: UTF8.self)
        try connection.execute("DELETE FROM apus_partition_catalog")
        try connection.execute("INSERT INTO apus_partition_catalog (catalog) VALUES (\(text))")
        return true
    }
}
