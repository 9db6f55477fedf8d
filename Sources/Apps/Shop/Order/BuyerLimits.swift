import ApusRPC
import ApusSQL
import ApusText

/// What keeps one buyer from taking a sale for themselves. A limit of 0 is none.
struct BuyerLimits: Sendable, Equatable {
    /// Orders that have not ended.
    var maxOpen = 0
    var maxPerMinute = 0
    /// Orders of the last hour that reserved stock and did not pay for it.
    var maxUnpaidPerHour = 0
    /// For some products: the pieces in all of a buyer's orders but the cancelled ones.
    var pieces: [String: Int64] = [:]

    /// Reads `wind-vane=1, nest-box=2`.
    ///
    /// - Returns: the valid entries, and what is wrong with the first invalid one.
    static func pieces(in text: String) -> (limits: [String: Int64], flaw: String?) {
        var (limits, flaw) = ([String: Int64](), String?.none)
        for entry in text.plainCode.split(whereSeparator: { $0 == "," || $0 == ";" || $0.isNewline })
        where !entry.trimmed.isEmpty {
            let sides = entry.split(separator: "=", omittingEmptySubsequences: false).map(\.trimmed)
            if sides.count == 2, let id = Identifiers.productID(sides[0]), let count = Int64(sides[1]), count > 0,
                limits[id] == nil
            {
                limits[id] = count
            } else {
                flaw =
                    flaw
                    ?? "'\(entry.trimmed.prefix(100))' is not product=pieces, with 1 or more pieces and each product once"
            }
        }
        return (limits, flaw)
    }

    /// Part of the transaction that would insert `order`, so that parallel requests gain nothing.
    func refusal(of order: Order, in connection: any SQLConnection) throws -> Problem? {
        let (user, now) = (order.userID, order.createdAt)
        for line in order.lines {
            guard let limit = pieces[line.productID] else { continue }
            let bought = try OrderStore.pieces(of: line.productID, orderedBy: user, in: connection)
            guard bought + line.quantity > limit else { continue }
            return Problem(
                "purchase-limit", status: 422, title: "Purchase Limit",
                detail:
                    "“\(line.productID)” is limited to \(limit) for each buyer: you have ordered \(bought), and the cart has \(line.quantity).",
                extensions: [
                    "product_id": .string(line.productID), "limit": .integer(limit), "ordered": .integer(bought),
                ])
        }
        if maxUnpaidPerHour > 0,
            let time = try OrderStore.timeOfUnpaid(maxUnpaidPerHour, of: user, now: now, in: connection),
            now - time < 3_600_000
        {
            return Self.refusal(
                "max_unpaid_per_hour", "\(maxUnpaidPerHour) unpaid orders an hour", wait: time + 3_600_000 - now)
        }
        if maxPerMinute > 0, let time = try OrderStore.timeOfOrder(maxPerMinute, of: user, now: now, in: connection),
            now - time < 60_000
        {
            return Self.refusal("max_orders_per_minute", "\(maxPerMinute) orders a minute", wait: time + 60_000 - now)
        }
        if maxOpen > 0, try OrderStore.openCount(of: user, in: connection) >= maxOpen {
            return Self.refusal("max_open_per_buyer", "\(maxOpen) open orders", wait: 1000)
        }
        return nil
    }

    private static func refusal(_ setting: String, _ limit: String, wait milliseconds: Int64) -> Problem {
        Problem(
            "buyer-limit", status: 429, title: "Buyer Limit", detail: "You have reached the limit of \(limit).",
            extensions: ["policy": .string("order.\(setting)")]
        ).retrying(after: .milliseconds(milliseconds))
    }
}
