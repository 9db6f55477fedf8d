import ApusApp
import ApusCSV
import ApusSecurity

/// The export of orders, with one row for each line of an order. It holds only one batch at a time.
struct OrderCSV: Sendable {
    /// Excel needs the byte order mark to read UTF-8. It drops the leading zeros of a postal code, so `address` repeats the
    /// whole address as text.
    private static let header: String =
        "\u{FEFF}"
        + row([
            "order_id", "created_at", "status", "reason", "buyer_id", "buyer_name", "buyer_email", "recipient",
            "street",
            "postal_code", "city", "country", "address", "product_id", "product_name", "quantity", "unit_price",
            "line_total", "order_total", "currency",
        ])

    private let admin: OrderAdmin
    private let filter: OrderFilter
    private var batch: OrderBatch
    private var hasStarted: Bool = false

    /// Reads the first batch, so that the caller can report an error before it writes anything.
    init(_ filter: OrderFilter, from admin: OrderAdmin) async throws {
        self.admin = admin
        self.filter = filter
        batch = try await admin.batch(filter)
    }

    /// Returns the next chunk of the file, or nil at its end.
    mutating func next() async throws -> String? {
        guard exchange(&hasStarted, with: true) else { return Self.header + batch.records.map(Self.rows).joined() }
        while let next = try await admin.batch(filter, after: batch) {
            batch = next
            if !next.records.isEmpty { return next.records.map(Self.rows).joined() }
        }
        return nil
    }

    /// Only the first row has the order's total, so that the column can be summed.
    private static func rows(of record: OrderRecord) -> String {
        let order: Order = record.order
        var shared: [String?] = [
            order.id, WallClock.text(milliseconds: order.createdAt), record.statusText, order.reason, order.userID,
            record.buyer?.name, record.buyer?.email,
        ]
        let address: Address? = record.address
        shared += [address?.name, address?.street, address?.postalCode, address?.city, address?.country, address?.text]
        return order.lines.enumerated().map { index, line in
            let cells: [String?] = [
                line.productID, line.name, String(line.quantity), Money(line.unitPrice).decimalText,
                Money(line.total).decimalText, index == 0 ? Money(order.total).decimalText : nil, order.currency,
            ]
            return row(shared + cells)
        }.joined()
    }

    private static func row(_ cells: [String?]) -> String { CSV.line(cells.map { $0?.withoutControls ?? "" }) + "\r\n" }
}
