import ApusApp
import ApusText
import Foundation

/// The parts of an order's page that buyers and merchants both see.
extension OrderAPI.OrderResponse {
    private static let stepTitles: [String: String] = [
        "create": "Create the order", "reserve": "Reserve the stock", "charge": "Take the payment",
        "confirm": "Confirm the order",
    ]

    /// Whether a saga is still working on the order. A cancelled order may still have a step to compensate.
    var isInProgress: Bool {
        status == .pending || refund?.status == .pending || steps?.contains { $0.phase == "compensating" } == true
    }

    var placedAt: HTML {
        (ISOTime(createdAt)?.date).map(StoreParts.time) ?? ""
    }

    /// The reason for a cancellation, in which a product has its name instead of its ID.
    var shownReason: String? { refund == nil ? reason.map(lines.namingProduct(in:)) : reason }

    var badge: HTML {
        if let refund { return StoreParts.badge(refund.status == .done ? "Refunded" : "Refund pending", .warning) }
        return switch status {
        case .pending: StoreParts.badge("Pending", .accent)
        case .confirmed: StoreParts.badge("Confirmed", .good)
        case .cancelled: StoreParts.badge("Cancelled", .bad)
        }
    }

    var progress: HTML {
        var shown: [(name: String, state: String, tone: StoreParts.Tone)] = (steps ?? []).map(\.shown).map {
            (Self.stepTitles[$0.name] ?? $0.name, $0.state.replacing("compensated", with: "rolled back"), $0.tone)
        }
        if let refund {
            shown.append(refund.status == .done ? ("Refund", "done", .good) : ("Refund", "running", .accent))
        }
        return "<div class='spread'><h2>Progress</h2>\(badge)</div>\(StoreParts.steps(shown))"
    }

    var summary: HTML {
        let items: [CartAPI.Line] = lines.map {
            .init(
                productID: $0.productID, name: $0.name, unitPrice: Money($0.unitPrice), quantity: $0.quantity,
                total: Money($0.total))
        }
        let delivery: HTML? = address.map { address in
            let rows: [HTML] = address.rows.map { "<p><bdi>\($0)</bdi></p>" }
            return StoreParts.card("Delivery address", "<div>\(rows)</div>")
        }
        return "<div class='stack'>\(HTML.summary(of: items, total: Money(total)))\(delivery)</div>"
    }
}
