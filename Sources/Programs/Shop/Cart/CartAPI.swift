enum CartAPI {
    struct AddRequest: Codable, Hashable, Sendable {
        let productID: String
        let quantity: Int64
        /// A repetition with the same key adds nothing.
        var idempotencyKey: String?

        enum CodingKeys: String, CodingKey {
            case productID = "product_id"
            case quantity
            case idempotencyKey = "idempotency_key"
        }
    }

    struct SetRequest: Codable, Hashable, Sendable {
        let productID: String
        /// 0 removes the line.
        let quantity: Int64

        enum CodingKeys: String, CodingKey {
            case productID = "product_id"
            case quantity
        }
    }

    /// A line with the current price.
    struct Line: Codable, Hashable, Sendable {
        let productID: String
        let name: String
        let unitPrice: Money
        let quantity: Int64
        let total: Money
        /// True if the product is not for sale, and otherwise absent. The line then costs nothing, and blocks an order.
        var withdrawn: Bool?
        /// The units in stock if they are fewer than `quantity`, and otherwise absent. They may change before an order.
        var available: Int64?

        enum CodingKeys: String, CodingKey {
            case productID = "product_id"
            case name
            case unitPrice = "unit_price"
            case quantity
            case total
            case withdrawn
            case available
        }
    }

    struct CartResponse: Codable, Hashable, Sendable {
        var lines: [Line]
        let total: Money
        let currency: String
        let version: Int64
        /// True if the inventory did not respond and the last known names and prices are used. Absent otherwise.
        var degraded: Bool?
        /// In a degraded response, when the prices were last known to be current (RFC 3339).
        var pricedAt: String?
        /// True if changes from another replica may be missing. Absent otherwise.
        var cutOff: Bool?

        enum CodingKeys: String, CodingKey {
            case lines, total, currency, version, degraded
            case pricedAt = "priced_at"
            case cutOff = "cut_off"
        }

        /// Whether the prices add up to the total without overflow. The order service checks them again with this.
        var isSound: Bool {
            lines.allSatisfy {
                $0.unitPrice >= .zero && $0.quantity > 0 && (try? $0.unitPrice.multiplied(by: $0.quantity)) == $0.total
            }
                && (try? Money.sum(of: lines.lazy.map(\.total))) == total
        }

        var orderLines: [OrderLine] {
            lines.map {
                OrderLine(
                    productID: $0.productID, name: $0.name, unitPrice: $0.unitPrice.minorUnits, quantity: $0.quantity,
                    total: $0.total.minorUnits)
            }
        }
    }
}
