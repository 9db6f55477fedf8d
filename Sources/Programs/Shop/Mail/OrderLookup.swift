import ApusApp
import ApusCache
import ApusCoordination

/// Gets the contents of a batch of orders for their mails, usually with one call to each partition that has some of them.
struct OrderLookup: Sendable {
    typealias Results = [OrderRPC.OrderKey: Result<OrderContents, any Error>]

    private static let maxCachedLines: Int = 20_000

    private let orders: Peer
    private let lifetime: Duration
    /// The contents of recently placed orders, for their second mail.
    private let placed: LocalCache<OrderRPC.OrderKey, OrderContents>

    init(orders: Peer, cachingFor lifetime: Duration, on time: TimeSource) {
        self.orders = orders
        self.lifetime = lifetime
        placed = LocalCache(maxWeight: Self.maxCachedLines, time: time)
    }

    /// Asks the order component only for what neither the events nor the order's first mail have supplied.
    func contents(for events: [OrderEvent]) async -> Results {
        var known: Results = [:]
        for event in events {
            if let lines = event.lines, event.hasAddress == false {
                known[event.orderKey] = .success(OrderContents(key: event.orderKey, lines: lines))
            } else if let contents = placed[event.orderKey] {
                known[event.orderKey] = .success(contents)
            }
        }
        let missing: [OrderRPC.OrderKey] = events.map(\.orderKey).filter { known[$0] == nil }
        if !missing.isEmpty { known.merge(await contents(of: missing)) { $1 } }
        for event in events where event.kind == .placed {
            guard case .success(let contents) = known[event.orderKey], !contents.lines.isEmpty else { continue }
            placed.set(contents, for: event.orderKey, weight: contents.lines.count, ttl: lifetime)
        }
        return known
    }

    /// Drops all delivery addresses, because the cache cannot list those of one user.
    func forgetAll() { placed.removeAll() }

    /// Returns an error only for the orders whose database is unavailable, so that the other mails are not delayed.
    private func contents(of keys: [OrderRPC.OrderKey]) async -> Results {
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
