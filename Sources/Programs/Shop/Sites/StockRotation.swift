import ApusPrimitives
import ApusSQL

/// Chooses a bounded number of products for each round of rebalancing with one other site.
///
/// They are the ones that were recently ordered, displayed or changed, and the next page of the catalog.
final class StockRotation: Sendable {
    private static let pageSize: Int = 100
    private static let maxNoted: Int = 200

    private let noted: Locked<Set<String>> = Locked([])
    private let cursor: Locked<String> = Locked("")

    /// Adds products to the next round, as far as it has room.
    func note(_ ids: [String]) {
        noted.withLock { noted in
            for id in ids where noted.count < Self.maxNoted { noted.insert(id) }
        }
    }

    func next(in database: any SQLDatabase) async throws -> [String] {
        let last = cursor.withLock { $0 }
        let page: [String] = try await database.query(
            "SELECT id FROM products WHERE id > \(last) ORDER BY id LIMIT \(Self.pageSize)", as: String.self)
        cursor.withLock { $0 = page.count < Self.pageSize ? "" : page.last ?? "" }
        let active: [String] = try await database.query(InventoryStore.activeProducts).map { try $0.decode(at: 0) }
        return Array(noted.withLock { exchange(&$0, with: []) }.union(page + active))
    }
}
