import ApusApp
import ApusSecurity
import ApusText
import ArgumentParser
import Foundation

struct OrdersCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "orders", abstract: "Find, export and refund orders.",
        discussion: """
            These commands work on the databases, whether the shop runs or not. A site has only the orders that it took.

            Exit status: 0 on success; 1 on failure (one line says why); 64 for an invalid flag.
            """,
        subcommands: [List.self, Show.self, Export.self, RefundOrder.self])

    private static var idHelp: ArgumentHelp { "The number of the order, or the subject or link of its mail." }

    struct FilterFlags: ParsableArguments {
        @Option(help: ArgumentHelp("Only the orders of this buyer.", valueName: "email|id"))
        var buyer: String?
        @Option(help: "Only orders that are pending, confirmed, cancelled or refunded.")
        var status: String?
        @Option(help: ArgumentHelp("The first day in UTC (2026-03-01), or an RFC 3339 time.", valueName: "date"))
        var from: String?
        @Option(help: ArgumentHelp("The last day or time, which is included.", valueName: "date"))
        var to: String?

        func filter(cursor: String? = nil) throws -> OrderFilter {
            let values: [String: String?] = [
                "buyer": buyer, "status": status, "from": from, "to": to, "cursor": cursor,
            ]
            do {
                return try OrderFilter(parsing: { values[$0, default: nil] })
            } catch let problem as Problem {
                throw ValidationError((problem.detail ?? problem.title).replacing(/"(\w+)"/) { "--\($0.1)" })
            }
        }
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "List orders, newest first.")

        @OptionGroup var flags: FilterFlags
        @Option(help: "The maximum number of orders, 1 to \(OrderFilter.limits.upperBound).")
        var limit: Int = 50
        @Option(help: ArgumentHelp("Continue after this order.", valueName: "id"))
        var cursor: String?
        @OptionGroup var source: DataOptions

        func run() async throws {
            guard OrderFilter.limits.contains(limit) else {
                throw ValidationError("--limit must be 1 to \(OrderFilter.limits.upperBound); `export` has no limit.")
            }
            var filter: OrderFilter = try flags.filter(cursor: cursor)
            filter.limit = limit
            let page: OrderBatch = try await source.withOrders { try await $0.admin.page(filter) }
            guard !page.records.isEmpty else { return print("No orders match.") }
            let rows: [[String]] = page.records.map {
                [
                    $0.order.id, WallClock.text(milliseconds: $0.order.createdAt), $0.statusText,
                    Money($0.order.total).text(in: $0.order.currency), $0.buyer?.email ?? $0.order.userID,
                ]
            }
            printTable([["order", "created", "status", "total", "buyer"]] + rows)
            if let next = page.next { StandardStream.error.print("For older orders, add --cursor \(next).") }
        }
    }

    struct Show: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Show an order with its buyer, address and lines.")

        @Argument(help: OrdersCommand.idHelp) var id: String
        @OptionGroup var source: DataOptions

        func run() async throws {
            let record: OrderRecord = try await source.withOrders { try await $0.admin.order(id) }
            let order: Order = record.order
            let facts: KeyValuePairs<String, String?> = [
                "Order": order.id, "Created": WallClock.text(milliseconds: order.createdAt),
                "Status": record.statusText,
                "Reason": order.reason ?? record.refund?.reason, "Buyer": order.userID, "Name": record.buyer?.name,
                "E-mail": record.buyer?.email, "Address": record.address?.text,
                "Refund requested": record.refund?.requestedAt, "Refund requested by": record.refund?.requestedBy,
                "Refund completed": record.refund?.endedAt,
                "Refund restocks": record.refund?.restock.map { $0 ? "yes" : "no" },
                "Total": Money(order.total).text(in: order.currency),
            ]
            for case (let name, let value?) in facts {
                StandardStream.output.print("\(name): \(value.withoutControls)")
            }
            let rows: [[String]] = order.lines.map {
                [
                    "\($0.name) (\($0.productID))", "\($0.quantity)", Money($0.unitPrice).decimalText,
                    Money($0.total).decimalText,
                ]
            }
            printTable([[], ["product", "quantity", "price", "total"]] + rows)
        }
    }

    struct Export: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Write orders to standard output as CSV, with one row for each line of an order.")

        @OptionGroup var flags: FilterFlags
        @OptionGroup var source: DataOptions

        func run() async throws {
            let filter: OrderFilter = try flags.filter()
            try await source.withOrders { data in
                var file = try await OrderCSV(filter, from: data.admin)
                while let text = try await file.next() {
                    do {
                        try FileHandle.standardOutput.write(contentsOf: Data(text.utf8))
                    } catch {
                        throw AppError(
                            "the export is incomplete, because standard output is closed or full", cause: error)
                    }
                }
            }
        }
    }

    struct RefundOrder: AsyncParsableCommand {
        private static let timeoutSeconds: Int = 15

        static let configuration = CommandConfiguration(
            commandName: "refund", abstract: "Cancel a confirmed order, and return its money.",
            discussion: """
                Stores the refund, and waits up to \(timeoutSeconds) seconds for the shop to complete it. A shop that is not \
                running completes it at its next start. Repeating the command refunds nothing twice, and does not \
                change the first choice about the stock.
                """)

        @Argument(help: OrdersCommand.idHelp) var id: String
        @Option(help: "The reason, which the buyer sees.") var reason: String?
        @Flag(
            inversion: .prefixedNo,
            help: "Whether the units go on sale again. Use --no-restock for damaged or lost goods.")
        var restock: Bool = true
        @OptionGroup var source: DataOptions

        func run() async throws { print(try await source.withOrders { try await refund(in: $0) }) }

        private func refund(in data: OrderDatabases) async throws -> String {
            let isNew: Bool = try await data.admin.refund(id, reason: reason, restock: restock, by: "command line")
            let isRunning: Bool = try await data.isShopRunning()
            let deadline: ContinuousClock.Instant = .now + .seconds(Self.timeoutSeconds)
            while true {
                let record: OrderRecord = try await data.admin.order(id)
                let order: Order = record.order
                let stock: String =
                    record.refund?.restock == false
                    ? "The units do not go on sale again." : "The units go on sale again."
                if order.status == .cancelled {
                    let amount: String = Money(order.total).text(in: order.currency)
                    return "Order \(order.id) was \(isNew ? "" : "already ")refunded: \(amount). \(stock)"
                }
                guard isRunning else {
                    return
                        "The refund is stored. The shop is not running, and will complete it at its next start. \(stock)"
                }
                guard .now < deadline else {
                    return
                        "The refund is stored, but not complete yet. The shop keeps trying; check it with `shop orders show`. \(stock)"
                }
                try await Task.sleep(for: .milliseconds(100))
            }
        }
    }

    private static func printTable(_ rows: [[String]]) {
        StandardStream.output.print(TextTable.text(rows.map { $0.map(\.withoutControls) }), terminator: "")
    }
}

extension DataOptions {
    fileprivate func withOrders<Value>(_ body: (OrderDatabases) async throws -> Value) async throws -> Value {
        let settings: DataSettings = try settings()
        do {
            return try await DataLayout.shop.withStoredDatabases(settings) {
                try await body(OrderDatabases($0, map: $1, at: settings.location))
            }
        } catch let problem as Problem {
            throw AppError(problem.detail ?? problem.title)
        }
    }
}
