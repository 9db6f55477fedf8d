import ApusApp
import ApusText

/// The limits that keep one buyer from monopolizing a sale. 0 means no limit.
struct BuyerLimits: Sendable, Equatable {
    /// The maximum number of pending orders.
    var maxOpen = 0
    var maxPerMinute = 0
    /// The maximum number of orders in the last hour that reserved stock, and whose payment then failed.
    var maxUnpaidPerHour = 0
    /// By product, the maximum number of units in all of a buyer's orders that are not cancelled.
    var maxUnits: [String: Int64] = [:]

    /// Parses `wind-vane=1, nest-box=2`. Returns the valid entries, and the error of the first invalid one.
    static func parseMaxUnits(in text: String) -> (limits: [String: Int64], error: String?) {
        var (limits, error) = ([String: Int64](), String?.none)
        for entry in text.plainCode.split(whereSeparator: { $0 == "," || $0 == ";" || $0.isNewline })
        where !entry.trimmed.isEmpty {
            let sides = entry.split(separator: "=", omittingEmptySubsequences: false).map(\.trimmed)
            if sides.count == 2, let id = ProductID.normalized(sides[0]), let count = Int64(sides[1]), count > 0,
                limits[id] == nil
            {
                limits[id] = count
            } else {
                error =
                    error
                    ?? "'\(entry.trimmed.prefix(100))' is not product=units, with 1 or more units and each product once"
            }
        }
        return (limits, error)
    }

    /// Returns, for each order, the rejection for the first limit that it would exceed.
    ///
    /// It runs in the transaction that inserts the orders, so concurrent requests cannot bypass the limits.
    ///
    /// - Parameter orders: at most one of each user.
    static func rejections(of orders: [OrderStore.NewOrder], in connection: any SQLConnection) throws -> [Problem?] {
        var found = try purchaseRejections(of: orders, in: connection)
        func check(
            _ limit: (BuyerLimits) -> Int, reading read: ([OrderStore.NewOrder], any SQLConnection) throws -> [Int64?],
            _ rejection: (_ limit: Int, _ number: Int64, _ now: Int64) -> Problem?
        ) throws {
            let open = orders.indices.filter { found[$0] == nil && limit(orders[$0].limits) > 0 }
            for (index, number) in zip(open, try read(open.map { orders[$0] }, connection)) {
                guard let number else { continue }
                found[index] = rejection(limit(orders[index].limits), number, orders[index].order.createdAt)
            }
        }
        try check(\.maxUnpaidPerHour, reading: OrderStore.timesOfUnpaid) { limit, time, now in
            guard now - time < 3_600_000 else { return nil }
            return rejection("max_unpaid_per_hour", "\(limit) unpaid orders an hour", wait: time + 3_600_000 - now)
        }
        try check(\.maxPerMinute, reading: OrderStore.timesOfOrders) { limit, time, now in
            guard now - time < 60_000 else { return nil }
            return rejection("max_orders_per_minute", "\(limit) orders a minute", wait: time + 60_000 - now)
        }
        try check(\.maxOpen, reading: OrderStore.openCounts) { limit, count, _ in
            count < limit ? nil : rejection("max_open_per_buyer", "\(limit) open orders", wait: 1000)
        }
        return found
    }

    private static func purchaseRejections(of orders: [OrderStore.NewOrder], in connection: any SQLConnection) throws
        -> [Problem?]
    {
        var limited: [(index: Int, line: OrderLine, limit: Int64)] = []
        for (index, new) in orders.enumerated() {
            for line in new.order.lines {
                if let limit = new.limits.maxUnits[line.productID] { limited.append((index, line, limit)) }
            }
        }
        let units = try OrderStore.units(
            of: limited.map { (orders[$0.index].order.userID, $0.line.productID) }, in: connection)
        var found = [Problem?](repeating: nil, count: orders.count)
        for ((index, line, limit), units) in zip(limited, units) {
            let bought = units ?? 0
            guard found[index] == nil, bought + line.quantity > limit else { continue }
            found[index] = Problem(
                "purchase-limit", status: 422, title: "Purchase Limit",
                detail:
                    "“\(line.productID)” is limited to \(limit) for each buyer: you have ordered \(bought), and the cart has \(line.quantity).",
                extensions: [
                    "product_id": .string(line.productID), "limit": .integer(limit), "ordered": .integer(bought),
                ])
        }
        return found
    }

    private static func rejection(_ setting: String, _ limit: String, wait milliseconds: Int64) -> Problem {
        Problem(
            "buyer-limit", status: 429, title: "Buyer Limit", detail: "You have reached the limit of \(limit).",
            extensions: ["policy": .string("order.\(setting)")]
        ).retrying(after: .milliseconds(milliseconds))
    }
}
