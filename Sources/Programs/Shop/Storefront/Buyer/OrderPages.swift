import ApusApp

struct OrderPages: Sendable {
    static let path: String = "/store/orders"

    let traces: TraceLinks

    static func path(of id: String) -> String { "\(path)/\(id)" }

    func add(to routes: StoreRoutes) {
        routes.get(Self.path, for: .buyer) { .page(try await list($0)) }
        routes.get(Self.path(of: ":id"), for: .buyer) { .page(try await detail($0)) }
    }

    private func list(_ request: StoreRequest) async throws -> StorePage {
        let list: OrderAPI.ListResponse = try await request.api.asUser {
            try await $0.orders.call(OrderRPC.list, OrderAPI.Listing(cursor: request.optional("cursor")))
        }
        guard !list.orders.isEmpty else {
            return StorePage(title: "My orders", content: .nothingYet("You have no orders yet."))
        }
        let table: HTML = StoreParts.table(["Order", "Placed", "Status", "Total"], list.orders, whenEmpty: "") {
            order in
            let more: HTML = "\(if: order.lines.count > 1, " and \(order.lines.count - 1) more")"
            return [
                "<a href='\(Self.path(of: order.id))'><bdi>\(order.lines.first?.name ?? order.id)</bdi>\(more)</a>",
                order.placedAt, order.badge, .price(Money(order.total)),
            ]
        }
        return StorePage(
            title: "My orders",
            content: "<div class='card'>\(table)</div>\(request.pager(Self.path, next: list.nextCursor))")
    }

    private func detail(_ request: StoreRequest) async throws -> StorePage {
        let order: OrderAPI.OrderResponse = try await request.api.asUser {
            try await $0.orders.call(OrderRPC.show, OrderAPI.Lookup(id: request["id"]))
        }
        let retry: HTML = "<p>\(HTML.action("Back to the cart", to: CartPages.path))</p>"
        let (message, tone): (String, StoreParts.Tone) = Self.status(of: order)
        return StorePage(
            title: "Your order", subtitle: "\(order.id) · \(order.placedAt)",
            tools: traces.link(to: order.traceID, for: request) ?? "",
            isLive: order.isInProgress,
            content: """
                <div id='status' role='status' data-live><p class='notice \(tone.rawValue)'>\(message)</p></div>
                <div class='columns'><section class='card' id='progress' data-live>\(order.progress)
                \(if: order.status == .cancelled && order.refund == nil, retry)</section>\(order.summary)</div>
                """)
    }

    private static func status(of order: OrderAPI.OrderResponse) -> (String, StoreParts.Tone) {
        if let refund = order.refund {
            let state: String = refund.status == .done ? "has been" : "is being"
            return (
                "This order \(state) cancelled and refunded. \(refund.reason.map { "Reason: \($0)" } ?? "")", .warning
            )
        }
        switch order.status {
        case .confirmed: return ("Thank you! Your order is confirmed.", .good)
        case .cancelled: return ("This order was cancelled. \(order.shownReason ?? "")", .bad)
        case .pending:
            guard let queue = order.queue else {
                return ("We are processing your order. This page updates itself.", .accent)
            }
            let seconds: Int = queue.waitMilliseconds / 1_000 + 1
            return ("Your order is number \(queue.position) in the queue. The estimated wait is \(seconds) s.", .accent)
        }
    }
}
