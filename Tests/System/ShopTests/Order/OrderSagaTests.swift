import ApusTesting
import Testing

@testable import shop

/// The saga of an order, with the real cart, inventory and payment.
struct OrderSagaTests {
    /// The saga saves only at decisions, so it repeats every step before the crash.
    @Test func `an order ends consistently after a crash after any step`() async throws {
        try await Shop.test { app in
            let crashes: [() -> Void] = [
                { app.crash(Orders.self, after: CartRPC.checkOut) },
                { app.crash(Orders.self, after: InventoryRPC.reserve.step) },
                { app.crash(Orders.self, after: PaymentRPC.charge) },
            ]
            let cases = crashes.map { ($0, TestCard.approves) } + crashes.prefix(2).map { ($0, TestCard.declines) }
            for (index, (crash, card)) in cases.enumerated() {
                let buyer = app.buyer("buyer\(index)")
                try await buyer.wantMugs(2)
                crash()
                // The crash may lose the response, but the order is stored before its first step.
                _ = try await buyer.post(card)
                try await app.settled()
                let statuses = try await buyer.orders().map(\.status)
                #expect(statuses == [card == .approves ? .confirmed : .cancelled], "case \(index)")
                #expect(try await buyer.cart().lines.map(\.quantity) == (card == .approves ? [] : [2]), "case \(index)")
            }
            #expect(try await app.rowCount(of: Inventory.self, in: "products WHERE sold = 6 AND reserved = 0") == 1)
            #expect(try await app.rowCount(of: Payments.self, in: "ledger") == 3)
            #expect(try await app.rowCount(of: Orders.self, in: "unpaid_orders") == 2)
            #expect(try app.events(OrderEvent.event).count == 2 * cases.count)
        }
    }

    @Test func `a rejection is the reason, and only a failed payment counts as unpaid`() async throws {
        try await Shop.test { app in
            try await app.set(OrderSettings.Key.maxUnpaid, to: 1)
            let ada = app.buyer("ada")
            func outcome(_ card: TestCard) async throws -> (reason: String?, phases: [String]?) {
                let order = try await ada.show(ada.order(card).id, waiting: 8_000)
                #expect(order.status == .cancelled)
                return (order.reason, order.steps?.map(\.phase))
            }
            app.fake([CartRPC.checkOut.failing(.conflict("Your cart has changed."))])
            let changed = try await outcome(.approves)
            #expect(changed.reason == "Your cart has changed.")
            #expect(changed.phases == ["failed", "skipped", "skipped", "skipped"])

            app.fake([InventoryRPC.reserve.step.failing(.badGateway("The server 10.0.0.7 did not respond."))])
            let failing = try await ada.order().id
            try await app.settled()
            #expect(try await ada.show(failing).reason?.hasPrefix("We could not process your order") == true)

            app.fake([])
            let declined = try await outcome(.declines)
            #expect(declined.reason == "Your card was declined.")
            #expect(declined.phases == ["compensated", "compensated", "failed", "skipped"])
            #expect(try await ada.post().decode(Problem.self).slug == "buyer-limit")
        }
    }

    @Test func `a silent bank counts as unpaid, and an outage of the payment service does not`() async throws {
        try await Shop.test { app in
            for (problem, count) in [(Problem(status: 503), 0), (Problem.badGateway("The bank did not respond."), 1)] {
                app.fake([PaymentRPC.charge.failing(problem)])
                try await app.buyer("ada").order()
                try await app.settled()
                #expect(try await app.rowCount(of: Orders.self, in: "unpaid_orders") == count)
            }
        }
    }

    @Test func `a full shop queues orders, takes their carts, and then rejects further ones`() async throws {
        try await Shop.test { app in
            try await app.set(OrderSettings.Key.maxRunning, to: 1)
            try await app.set(OrderSettings.Key.maxPending, to: 2)
            app.fake([PaymentRPC.charge.faked { [time = app.time] _ in try await time.sleep(for: .seconds(5)) }])
            let first = try await app.buyer("ada").order()
            #expect(first.queue == nil)
            let bob = app.buyer("bob")
            let second = try await bob.order()
            #expect(second.queue?.position == 2)
            #expect(try await bob.show(second.id).queue?.position == 2)
            #expect(try await bob.cart().lines.isEmpty)

            let eve = app.buyer("eve")
            try await eve.wantMugs(1)
            #expect(try await eve.post().decode(Problem.self).extensions["policy"] == "order.max_pending")
            #expect(try await eve.app.request(.get, "/orders/\(first.id)?wait_ms=8000", as: eve.id).status == 404)
            try await app.settled()
            #expect(try await bob.show(second.id).status == .confirmed)
        }
    }

    @Test func `an order whose compensation keeps failing is overdue until an operator resolves it`() async throws {
        let stuck = CartRPC.checkOut.faked { _ in
        } undo: { _ in
            throw Problem.badGateway("The cart is broken.")
        }
        try await Shop.test(faking: [stuck]) { app in
            try await app.set(OrderSettings.Key.overdueSeconds, to: 1)
            let id = try await app.buyer("ada").order(.declines).id
            try await app.advance(by: .seconds(10))
            let orders = app.peer(Orders.self)
            #expect(try await orders.call(OrderRPC.overdue, 10).orders.map(\.id) == [id])

            let asked = OrderService.Intervention(
                orderID: id, step: "create", kind: .resolved, by: "Bo", reason: "done")
            let resolved = try await orders.call(OrderRPC.intervene, asked)
            #expect(resolved.status == "cancelled")
            #expect(resolved.reason == "Your card was declined.")
            #expect(try await orders.call(OrderRPC.overdue, 10).orders.isEmpty)
        }
    }

    @Test func `a refund outlasts a rejection and a crash, and takes effect once`() async throws {
        try await Shop.test { app in
            let ada = app.buyer("ada")
            let id = try await ada.order().id
            #expect(try await ada.show(id, waiting: 8_000).status == .confirmed)
            let merchant = app.token(for: Caller(machine: "warehouse", scopes: ["merchant"]))
            app.fake([InventoryRPC.takeBack.failing(.conflict("Not now."))])
            let request = OrderAdminRPC.RefundRequest(id: id, reason: "Broken")
            #expect(try await app.call(OrderAdminRPC.refund, request, token: merchant).status == .accepted)
            #expect(try await app.call(OrderAdminRPC.refund, request, token: merchant).status == .ok)
            try await app.advance(by: .seconds(1))
            #expect(try await ada.show(id).refund?.status == .pending)

            app.fake([])
            app.crash(Orders.self, after: InventoryRPC.takeBack)
            try await app.settled()
            #expect(try await ada.show(id).reason == "Refunded: Broken")
            #expect(try await app.rowCount(of: Inventory.self, in: "products WHERE sold <> 0") == 0)
            #expect(try await app.rowCount(of: Payments.self, in: "ledger") == 2)
            #expect(try app.events(OrderEvent.event).map(\.isRefund) == [false, false, true])
        }
    }
}
