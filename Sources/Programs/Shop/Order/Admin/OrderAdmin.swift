import ApusApp

/// The merchant's operations on orders. The API runs them on the services, and the commands on the databases.
struct OrderAdmin: Sendable {
    typealias Explanation = @Sendable (_ orderID: String) async throws -> Problem?

    /// How long a search waits for buyers who are between two partitions.
    private static let moveTimeout: Duration = .seconds(3)

    /// Searches every database once.
    let search: @Sendable (OrderFilter) async throws -> [OrderBatch]
    /// Returns those of up to `UserRPC.maxIDs` users that exist.
    let users: @Sendable ([String]) async throws -> [OrderRecord.Buyer]
    let userID: @Sendable (_ email: String) async throws -> String?
    /// Stores a refund and its job in the buyer's database, and returns false if the order already has one.
    let beginRefund: @Sendable (Refund.Request) async throws -> Bool
    /// Returns a 409 for an order that is known here but not stored here, and otherwise nil.
    let whyMissing: Explanation

    func page(_ filter: OrderFilter) async throws -> OrderBatch {
        var page: OrderBatch = try await batch(filter)
        while page.records.count < filter.limit, let more = try await batch(filter, after: page) {
            page.records += more.records
            page.next = more.next
        }
        if page.records.count > filter.limit {
            page.records.removeLast(page.records.count - filter.limit)
            page.next = page.records.last?.order.id
        }
        return page
    }

    /// - Parameter typed: an order's ID, or pasted text that has it.
    /// - Throws: `Problem` 404, the 409 of `whyMissing`, or 503.
    func order(_ typed: String) async throws -> OrderRecord {
        guard let id = Identifiers.orderID(in: typed) ?? Identifiers.recordID(typed) else {
            throw OrderService.unknownOrder
        }
        if let record = try await batch(OrderFilter(orderID: id)).records.first { return record }
        throw try await whyMissing(id) ?? OrderService.unknownOrder
    }

    /// Starts the refund of an order, and returns false if it already has one.
    ///
    /// - Parameter restock: whether the units go on sale again.
    /// - Throws: `Problem` 422 for an invalid reason, or as `order` and `OrderStore.insertRefund`.
    func refund(_ id: String, reason typed: String?, restock: Bool, by merchant: String) async throws -> Bool {
        let reason: String = typed?.plainLine(separator: " ") ?? ""
        var errors = FieldErrors()
        errors.check(line: reason, "reason", maxLength: Refund.maxReasonLength)
        try errors.throwIfAny()
        return try await beginRefund(
            Refund.Request(
                order: order(id).order, reason: reason.isEmpty ? nil : reason, requestedBy: merchant, restock: restock))
    }

    /// Returns the newest results of all databases, with their buyers.
    ///
    /// - Throws: `Problem` 503 if a partition is missing.
    func batch(_ filter: OrderFilter) async throws -> OrderBatch {
        var filter: OrderFilter = filter
        if let email = filter.buyer, email.contains("@") {
            guard let id = try await userID(email) else { return OrderBatch() }
            filter.buyer = id
        }
        let deadline: ContinuousClock.Instant = .now + Self.moveTimeout
        repeat {
            let batch = OrderBatch(merging: try await search(filter))
            if batch.isComplete(for: filter) { return try await addingBuyers(to: batch) }
            try await Task.sleep(for: .milliseconds(100))
        } while .now < deadline
        throw Problem.unavailable(
            "A partition is unavailable, so orders could be missing. Try again.", policy: "partition",
            retryAfter: .seconds(1))
    }

    /// Returns nil after the last batch.
    func batch(_ filter: OrderFilter, after previous: OrderBatch) async throws -> OrderBatch? {
        var filter: OrderFilter = filter
        filter.cursor = previous.next
        return previous.next == nil ? nil : try await batch(filter)
    }

    private func addingBuyers(to batch: OrderBatch) async throws -> OrderBatch {
        let ids: [String] = Array(Set(batch.records.map(\.order.userID)))
        var found: [String: OrderRecord.Buyer] = [:]
        for start in stride(from: 0, to: ids.count, by: UserRPC.maxIDs) {
            for user in try await users(Array(ids[start...].prefix(UserRPC.maxIDs))) { found[user.id] = user }
        }
        var batch: OrderBatch = batch
        for index in batch.records.indices {
            let id: String = batch.records[index].order.userID
            batch.records[index].buyer = found[id] ?? OrderRecord.Buyer(id: id, name: nil, email: nil)
        }
        return batch
    }
}
