import ApusApp

/// The parts of an order that its mails need, and that its events lack.
///
/// An event has no address, because the log of events cannot erase it with an account.
struct OrderContents: Codable, Sendable {
    static let maxCount: Int = 512

    let key: OrderRPC.OrderKey
    /// Empty if the user has no such order.
    var lines: [OrderLine] = []
    var address: Address?
}

extension OrderService {
    /// Returns the contents of as many orders as fit into a response, without those of other partitions.
    ///
    /// - Throws: `Problem` 422 for too many keys; `SQLError`.
    func contents(of keys: [OrderRPC.OrderKey]) async throws -> [OrderContents] {
        guard keys.count <= OrderContents.maxCount else {
            throw FieldErrors.fail("keys", "must be at most \(OrderContents.maxCount)")
        }
        let own: [OrderRPC.OrderKey] = keys.filter { store.serves($0.userID) }
        var contents: [OrderContents] = []
        var lineCount: Int = 0
        // A move may have taken the rows away during the read.
        for found in try await store.contents(of: own)
        where lineCount < OrderStore.maxBatchLines && store.serves(found.key.userID) {
            contents.append(found)
            lineCount += found.lines.count
        }
        return contents
    }
}
