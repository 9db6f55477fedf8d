import ApusApp

struct MerchantOrderList: Sendable {
    static let path: String = "/merchant/orders"
    private static let exportPath: String = "/merchant/orders.csv"

    let admin: OrderAdmin

    func add(to routes: StoreRoutes) {
        routes.get(Self.path, for: .merchant) { try await Self.search($0) }
        routes.get(Self.exportPath, for: .merchant) { .response(try await export($0)) }
    }

    private func export(_ request: StoreRequest) async throws -> Response {
        try await OrderCSV(OrderFilter(parsing: request.optional), from: admin).download
    }

    /// Lists the orders that match, or leads to the order whose number is in the field `buyer`.
    private static func search(_ request: StoreRequest) async throws -> StoreRoutes.Outcome {
        var request: StoreRequest = request
        let orderID: String? = Identifiers.orderID(in: request["buyer"])
        var list = OrderAPI.ListResponse(orders: [], nextCursor: nil)
        do {
            let search: OrderAdminRPC.Search = .init(
                buyer: request["buyer"], status: request["status"], from: request["from"], to: request["to"],
                cursor: request["cursor"])
            list = try await request.api.asUser { try await $0.orders.call(OrderAdminRPC.list, search) }
        } catch let problem as Problem where problem.fieldErrors["buyer"] != nil {
            if orderID == nil {
                let cause: String? = problem.detail?.replacing("\"buyer\"", with: "This")
                let rule: String = "This must be an e-mail address, an order number or a buyer’s ID."
                request.problem = .badRequest(request["buyer"].contains("@") ? cause ?? rule : rule, field: "buyer")
            }
        } catch let problem as Problem where problem.fieldErrors["from"] != nil || problem.fieldErrors["to"] != nil {
            request.problem = problem
        }
        // The IDs of buyers and orders look alike.
        if let orderID, list.orders.isEmpty {
            do {
                try await request.api.asUser { try await $0.orders.call(OrderAdminRPC.show, orderID) }
                return .redirect(MerchantOrderPage.path(of: orderID))
            } catch let problem as Problem where problem.status < 500 {
                // A 409 says where the order is.
                if problem.status != 404 { request.problem = problem }
            }
        }
        let found: HTML? = request.problem == nil ? results(list, request) : nil
        return .page(
            StorePage(
                title: "Orders", tools: MerchantPages.tabs(path), content: "\(filters(request))\(found)",
                problem: request.problem))
    }

    private static func filters(_ request: StoreRequest) -> HTML {
        func field(_ label: String, _ name: String, type: String) -> HTML {
            request.field(label, name, type: type, value: request[name], "")
        }
        let statuses: [(value: String, text: String)] = OrderFilter.Status.allCases.map { ($0.rawValue, $0.rawValue) }
        return """
            <form class='card' role='search' action='\(path)'><div class='filters'>
            \(field("Order number, or buyer’s e-mail address or ID", "buyer", type: "search"))
            \(StoreParts.select("Status", name: "status", [("", "any")] + statuses, chosen: request["status"]))
            \(field("From (UTC)", "from", type: "date"))\(field("To (UTC)", "to", type: "date"))</div>
            <p class='row'><button class='primary'>Filter</button><button formaction='\(exportPath)'>Export as CSV</button>
            \(if: filtered(path, by: request) != path, StoreParts.link("Clear", to: path))</p></form>
            """
    }

    private static func results(_ list: OrderAPI.ListResponse, _ request: StoreRequest) -> HTML {
        let table: HTML = StoreParts.table(
            ["Order", "Buyer", "Status", "Total"], list.orders, whenEmpty: "No orders were found."
        ) { order in
            [
                "<div>\(StoreParts.link(order.id, to: MerchantOrderPage.path(of: order.id)))<small>\(order.placedAt)</small></div>",
                order.buyer?.html ?? "", order.badge, .price(Money(order.total)),
            ]
        }
        return
            "<div class='card records'>\(table)</div>\(request.pager(filtered(path, by: request), next: list.nextCursor))"
    }

    private static func filtered(_ path: String, by request: StoreRequest) -> String {
        FormFields.url(
            path,
            ["buyer": request["buyer"], "status": request["status"], "from": request["from"], "to": request["to"]])
    }
}

extension OrderRecord.Buyer {
    var html: HTML {
        "<div><p><bdi>\(name ?? "Deleted account")</bdi></p><small><bdi>\(email ?? id)</bdi></small></div>"
    }
}
