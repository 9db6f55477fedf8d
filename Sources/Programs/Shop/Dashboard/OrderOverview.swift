import ApusApp
import ApusPlacement

/// The operator's calls to the order service, over all its partitions.
struct OrderOverview: Sendable {
    /// Shorter than the deadline of a page, so that the page can still show the other partitions.
    private static let partitionTimeout: Duration = .milliseconds(1_500)

    let orders: Peer
    let inventory: Peer

    func callEach<Input, Output>(_ method: RPCMethod<Input, Output>, _ input: Input) async throws
        -> (responses: [Output], isPartial: Bool)
    {
        try await orders.callEach(method, input, timeout: Self.partitionTimeout)
    }

    func recentOrders(limit: Int) async throws -> RecentOrders {
        let (lists, isPartial) = try await callEach(OrderRPC.recent, limit)
        return RecentOrders(
            orders: Array(lists.flatMap(\.orders).sorted { $0.id > $1.id }.prefix(limit)),
            partial: isPartial ? true : nil)
    }

    func overdueOrders(limit: Int) async throws -> RecentOrders {
        let (lists, isPartial) = try await callEach(OrderRPC.overdue, limit)
        return RecentOrders(
            orders: lists.flatMap(\.orders).longestOverdue(limit: limit), partial: isPartial ? true : nil)
    }

    /// Returns nil if a partition does not respond.
    func outboxLength() async throws -> Int? {
        let (lengths, isPartial) = try await callEach(OrderRPC.outboxLength, NoContent())
        return isPartial ? nil : lengths.reduce(0, +)
    }

    /// Returns the sums, with the longest queue and the time of the auditor that is furthest behind.
    func sale() async throws -> SaleStatus.Orders {
        let (all, isPartial) = try await callEach(OrderRPC.sale, NoContent())
        func sum(_ count: (SaleStatus.Orders) -> Int) -> Int { all.map(count).reduce(0, +) }
        let times: [Int64] = all.compactMap(\.audit.checkedAt)
        let audit = LiveAuditor.Status(
            rounds: all.map(\.audit.rounds).min() ?? 0, orders: sum(\.audit.orders),
            checkedAt: isPartial || times.count < all.count ? nil : times.min(), breaches: all.flatMap(\.audit.breaches)
        )
        return SaleStatus.Orders(
            open: sum(\.open), limit: sum(\.limit), next: all.compactMap(\.next).max { $0.position < $1.position },
            perSecond: sum(\.perSecond), audit: audit, partial: isPartial ? true : nil)
    }

    /// Tries one partition after the other, because an order's ID does not identify its partition.
    ///
    /// - Throws: as `OrderService.intervene`, but 503 instead of 404 while a partition is unavailable.
    func intervene(_ asked: OrderService.Intervention) async throws -> RecentOrder {
        let (numbers, isComplete) = orders.partitions
        guard !numbers.isEmpty else { return try await orders.call(OrderRPC.intervene, asked) }
        var failure: Problem =
            isComplete
            ? OrderService.unknownOrder
            : .unavailable("A partition is unavailable.", policy: "partition", retryAfter: .seconds(1))
        for number in numbers {
            do {
                return try await orders.call(OrderRPC.intervene, asked, at: .partition(number))
            } catch let problem as Problem {
                if problem.detail == OrderService.unknownOrder.detail { continue }
                guard problem.status >= 500 else { throw problem }
                failure = problem
            }
        }
        throw failure
    }
}
