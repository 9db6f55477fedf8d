import ApusApp

enum MerchantOrderPage {
    /// After this time, the page is shown without the steps.
    private static let stepsTimeout: Duration = .seconds(2)

    static func path(of id: String) -> String { "\(MerchantOrderList.path)/\(id)" }

    static func add(to routes: StoreRoutes) {
        routes.form(path(of: ":id"), for: .merchant, page: page) { request in
            guard let restock = Bool(request["restock"]) else {
                throw Problem(status: 422, detail: "Choose whether the units go on sale again.")
            }
            let refund: OrderAdminRPC.RefundRequest = .init(
                id: request["id"], reason: request["reason"], restock: restock)
            let order: OrderAPI.OrderResponse = try await request.api.asUser {
                try await $0.orders.call(OrderAdminRPC.refund, refund).requiredBody
            }
            return .redirect(path(of: order.id))
        }
    }

    private static func page(_ request: StoreRequest) async throws -> StorePage {
        var order: OrderAPI.OrderResponse = try await request.api.asUser {
            try await $0.orders.call(OrderAdminRPC.show, request["id"])
        }
        order.steps = await steps(of: order, from: request.api.peers.orders)
        let buyer: HTML? = order.buyer.map {
            let orders: String = FormFields.url(MerchantOrderList.path, ["buyer": $0.id])
            return StoreParts.card(
                "Buyer", "\($0.html)<p>\(StoreParts.link("All orders of this buyer", to: orders))</p>")
        }
        let reason: HTML? = order.shownReason.map { "<p><bdi>\($0)</bdi></p>" }
        let stock: HTML? = order.refund?.restock.map { "<p>The units \($0 ? "go" : "do not go") on sale again.</p>" }
        return StorePage(
            title: "Order", subtitle: "\(order.id) · \(order.placedAt)",
            tools: MerchantPages.tabs(MerchantOrderList.path), isLive: order.isInProgress,
            content: """
                <div class='columns'><section class='card' id='progress' aria-live='polite' data-live>\(order.progress)\(reason)\(stock)
                \(if: order.status == .confirmed && order.refund == nil, refundForm(order, request))</section>
                <div class='stack'>\(order.summary)\(buyer)</div></div>
                """)
    }

    /// The API shows the saga's steps only to the buyer.
    private static func steps(of order: OrderAPI.OrderResponse, from orders: Peer) async -> [OrderStep]? {
        guard let userID = order.buyer?.id else { return nil }
        let key: OrderRPC.OrderKey = .init(orderID: order.id, userID: userID)
        return try? await Deadline.within(stepsTimeout) {
            try await orders.call(OrderRPC.steps, key)
        }
    }

    /// The form is collapsed, so that one wrong click refunds nothing.
    private static func refundForm(_ order: OrderAPI.OrderResponse, _ request: StoreRequest) -> HTML {
        // Neither is preselected, because the wrong one would sell goods that do not exist.
        func choice(_ value: String, _ text: String, _ hint: String) -> HTML {
            """
            <label class='choice'><input type='radio' name='restock' value='\(value)' required\(if: request["restock"] == value, " checked")>
            <span>\(text) <small>\(hint)</small></span></label>
            """
        }
        let fields: HTML = """
            <p>The buyer gets \(HTML.price(Money(order.total))) back. This cannot be undone.</p>
            <fieldset><legend>Do the units go on sale again?</legend>
            \(choice("true", "Yes, return them to the stock", "They were not sent, or have come back intact."))
            \(choice("false", "No, leave the stock as it is", "They are damaged or lost, or the buyer keeps them."))</fieldset>
            \(request.field("Reason (optional)", "reason", hint: "The buyer sees it in a mail and on the order’s page.", "maxlength='\(Refund.maxReasonLength)'"))
            <p><button class='danger'>Confirm the refund</button></p>
            """
        return """
            <details\(if: request.isPost, " open")><summary>Cancel and refund</summary>\(request.form(path(of: order.id), fields))</details>
            """
    }
}
