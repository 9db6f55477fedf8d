import ApusApp
import ApusChannels
import ApusSites
import ServiceLifecycle

/// Publishes this site's orders, and repairs them after a network partition or a restore.
extension SiteOrders {
    private struct Repair: Codable, Sendable, UserKeyed {
        let chore: OrderCopies.Chore
        let copy: OrderCopy

        var userKey: String { copy.order.userID }
    }

    /// Only the buyer's partition can tell whether an order is lost.
    private static let repairMethod: RPCMethod<Repair, NoContent> = RPCMethod("shop.SiteOrders.Repair", .idempotent)

    func publishRefund(of id: String, reason: String, restocks: Bool) async throws {
        guard var found = try await service.store.database.transaction({ try OrderStore.find(id, in: $0) }) else {
            return
        }
        found.order.status = .cancelled
        found.order.reason = reason
        try await copies.publish(OrderCopy(found.order, key: found.key, home: site.name, restocks: restocks))
    }

    func forget(_ user: String) async throws { try await copies.forget(user) }
    func whyMissing(_ id: String) async throws -> Problem? { try await OrderCopies.whyMissing(id, in: copies.database) }

    func serve(in app: ComponentContext) {
        // Before this, a restored site knows neither its stock nor which of its open orders were cancelled.
        app.startBackgroundWork { try await stockIsKnown.value }
        app.serve(Self.placeMethod) { try await take($0) }
        app.serve(Self.repairMethod) { repair in
            switch repair.chore {
            case .check: try await check(repair.copy)
            case .refund: try await refundDuplicate(repair.copy)
            }
            return NoContent()
        }
        app.inFirstPartition { app.serve(Self.lostMethod) { _ in try await losses() } }

        var loops: [any Service] = OrderScan.services(at: site, in: app) { try await publish(after: $0) }
        loops.append(
            site.loop("replicating the outcomes of orders", every: OrderScan.interval, in: app) {
                try await publishEnds()
            })
        // The first partition distributes the repairs of all partitions.
        if partition?.number == 1 {
            loops.append(
                site.loop("repairing orders", every: .milliseconds(500), in: app) {
                    try await perform(.check)
                    try await perform(.refund)
                })
        }
        app.serve(replica, running: loops)
    }

    private func losses() async throws -> Losses {
        guard replica.hasCaughtUp else { return Losses() }
        try await perform(.check)
        // Reruns are read first, so that an order found lost meanwhile is in one of the two results.
        let reruns: [String] = try await copies.reruns()
        return Losses(areKnown: true, pieces: try await copies.lostUnits(), reruns: reruns)
    }

    private func publish(after last: String) async throws -> [String] {
        let ids: [String] = try await service.store.database.query(
            "SELECT id FROM orders WHERE id > \(last) ORDER BY id LIMIT \(OrderScan.pageRows)", as: String.self)
        let published = try await copies.stages(of: ids)
        try await publish(ids.filter { published[$0] == nil })
        return ids
    }

    private func publishEnds() async throws {
        var ended: [String: String] = try await copies.pending().filter { service.store.serves($0.value) }
        guard !ended.isEmpty else { return }
        // An open order can end at any time, without a request.
        site.activity.record()
        for id in try await service.store.openIDs(upTo: .max) { ended[id] = nil }
        try await withWaitGroup(atMost: OrderScan.pageRows) { group in
            for id in ended.keys.sorted() { try await group.go { try await publish([id]) } }
        }
    }

    /// Publishes copies without a partition pass. A moving row may be stale, but never replaces a later stage.
    private func publish(_ ids: [String]) async throws {
        try await withThrowingDiscardingTaskGroup { group in
            for id in ids {
                group.addTask {
                    guard let (order, key) = try await service.store.database.read({ try OrderStore.find(id, in: $0) })
                    else {
                        return
                    }
                    try await copies.publish(OrderCopy(order, key: key, home: site.name))
                }
            }
        }
    }

    private func perform(_ chore: OrderCopies.Chore) async throws {
        var last = ""
        while case let page = try await copies.copies(toDo: chore, after: last), let end = page.last {
            site.activity.record()
            for copy in page {
                _ = try await owners.call(
                    Self.repairMethod, Repair(chore: chore, copy: copy), at: .key(copy.order.userID))
            }
            last = end.order.id
        }
    }

    /// Reconciles an order with its copy. The copy wins if this site has lost the order or reached another outcome.
    private func check(_ copy: OrderCopy) async throws {
        let id = copy.order.id
        // A transaction reads from the primary, because a replica might not have the order yet.
        let own = try await service.store.database.transaction {
            try OrderStore.find(id, in: $0)?.order
        }
        let stage = own.map { OrderCopy.Stage($0.status, reason: $0.reason) }
        if stage == .pending, copy.stage != .pending {
            // A restored saga runs again, but its customer may have seen the cancellation and placed a new order.
            guard let reason = copy.order.reason, copy.order.status == .cancelled else { return }
            return try await cancel(id, reason: reason)
        }
        if let own, let stage, stage > copy.stage {
            return try await copies.publish(OrderCopy(own, key: copy.key, home: site.name))
        }
        let isLost = own == nil || (stage == .cancelled && copy.stage == .confirmed)
        if stage == .confirmed, copy.stage == .duplicate {
            try await refund(copy.order, reason: copy.order.reason, restock: copy.restock)
        }
        try await copies.checked(copy, isLost: isLost)
        guard isLost else { return }
        logger.warning("an order that this site had lost came back from another site", metadata: ["order": "\(id)"])
        if copy.stage == .pending { try await copies.publish(copy.abandoned) }
    }

    /// Cancels the saga of an open order. The order then ends with `reason`.
    private func cancel(_ id: String, reason: String) async throws {
        try await service.store.database.execute(
            "UPDATE orders SET reason = COALESCE(reason, \(reason)) WHERE id = \(id) AND status = 'pending'")
        do {
            try await runs.cancel(RunIdentifier(kind: "order", key: id), reason: "It was cancelled after the backup.")
        } catch let problem as Problem where problem.status == 409 {
            // The saga is compensating already, or must complete. The next check sees its outcome.
        }
    }

    /// Refunds a duplicate order. The cart is not restored, because the original order has bought it.
    private func refundDuplicate(_ copy: OrderCopy) async throws {
        guard let original = try await copies.original(of: copy), original != copy.order.id else { return }
        try await refund(copy.order, reason: "\(Refund.duplicateReason)\(original).")
    }

    private func refund(_ order: Order, reason: String?, restock: Bool? = nil) async throws {
        let request = Refund.Request(order: order, reason: reason, requestedBy: "site \(site.name)", restock: restock)
        do {
            guard try await service.refund(request) else { return }
            logger.notice("refunding an order to agree with the other sites", metadata: ["order": "\(order.id)"])
        } catch let problem as Problem where problem.slug == "order-cancelled" {
            // The order is cancelled here, and its copy does not show that yet.
            try await publish([order.id])
        }
    }
}
