import ApusApp
import ApusCoordination

/// Gets the contents of a batch of orders for their mails, usually with one call to each partition that has some of them.
struct OrderLookup: Sendable {
    typealias Results = [OrderRPC.OrderKey: Result<OrderContents, any Error>]

    let orders: Peer

    /// Returns an error only for the orders whose database is unavailable, so that the other mails are not delayed.
    func contents(of keys: [OrderRPC.OrderKey]) async -> Results {
        let labels: [PartitionLabel] = orders.instances.compactMap(\.partition)
        let groups: [Int?: [OrderRPC.OrderKey]] = Dictionary(grouping: keys) { key in
            labels.first { $0.slots.contains(PartitionRoute.slot(of: key.userID)) }?.number
        }
        return await withTaskGroup(of: Results.self) { tasks in
            for group in groups.values { tasks.addTask { await fetch(group) } }
            return await tasks.reduce(into: [:]) { all, results in all.merge(results) { first, _ in first } }
        }
    }

    /// Calls the partition of the first missing order until none is missing, or a call brings none.
    private func fetch(_ keys: [OrderRPC.OrderKey]) async -> Results {
        var results: Results = [:]
        var missing: [OrderRPC.OrderKey] = keys
        do {
            while let first = missing.first {
                let batch: [OrderRPC.OrderKey] = Array(missing.prefix(OrderContents.maxCount))
                let found: [OrderContents] = try await RequestPriority.$current.withValue(.background) {
                    try await orders.call(OrderRPC.contents, batch, at: .key(first.userID))
                }
                guard !found.isEmpty else { throw Problem.unavailable("The order is moving to another partition.") }
                for contents in found { results[contents.key] = .success(contents) }
                missing.removeAll { results[$0] != nil }
            }
        } catch {
            for key in missing { results[key] = .failure(error) }
        }
        return results
    }
}
