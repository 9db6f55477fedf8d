import Foundation
import Testing

@testable import ApusTesting
@testable import shop

/// An ordinary mistake in the shop. Each is an SQL trigger that does what the wrong code would, so the shop needs no switches.
enum PlantedMistake: String, CaseIterable, Codable, Sendable {
    /// The cart does not remember the Idempotency-Key of an addition.
    case cartKeyIsLost
    /// The order does not remember the Idempotency-Key of its checkout.
    case orderKeyIsLost
    /// A repeated compensation returns the stock again.
    case releasesTwice
    /// The compensation leaves the stock reserved.
    case neverReleases
    /// The compensation deletes the reservation, so nothing rejects a late try.
    case lacksBarrier
    /// A charge that was interrupted takes the money again.
    case chargesTwice
    /// A repeated refund pays again.
    case refundsTwice

    /// A part of the reason of the failure that it must cause.
    var symptom: String {
        switch self {
        case .cartKeyIsLost: "the order is not what the buyer chose"
        case .orderKeyIsLost: "one checkout has made two orders"
        case .neverReleases: "the sum of open reservations"
        case .releasesTwice: "the print was sold twice"
        case .lacksBarrier: "holds stock for an order that is cancelled"
        case .chargesTwice: "charged another amount"
        case .refundsTwice: "its balance should be"
        }
    }

    /// The partition of the buyer whose card is declined. Extra units can be sold only at the home, because lending removes others.
    var declinedPartition: Int { self == .releasesTwice ? 1 : 2 }

    func plant(in shop: SimulatedShop) async throws {
        let (part, event, action) = trigger
        for database in try shop.app.databases(of: part.rawValue) {
            try await database.execute(SQLQuery(unchecked: "CREATE TRIGGER planted \(event) BEGIN \(action); END"))
        }
    }

    private var trigger: (part: ShopPart, event: String, action: String) {
        func change(of table: String, from old: String, to new: String) -> String {
            "AFTER UPDATE ON \(table) WHEN OLD.state = '\(old)' AND NEW.state = '\(new)'"
        }
        func move(from source: String, to target: String) -> String {
            """
            UPDATE products SET \(source) = \(source) - 1, \(target) = \(target) + 1
            WHERE id = '\(SimulatedSale.plentiful)' AND \(source) > 0
            """
        }
        let own: String = "order_id = NEW.order_id"
        return switch self {
        case .cartKeyIsLost: (.cart, "BEFORE INSERT ON cart_keys", "SELECT RAISE(IGNORE)")
        case .orderKeyIsLost:
            (.order, "AFTER INSERT ON orders", "UPDATE orders SET idempotency_key = NULL WHERE id = NEW.id")
        case .releasesTwice:
            (
                .inventory, change(of: "reservations", from: "released", to: "released"),
                """
                UPDATE products SET initial = initial + 1, available = available + 1
                WHERE id IN (SELECT product_id FROM reservation_lines WHERE \(own))
                """
            )
        case .neverReleases:
            (
                .inventory, change(of: "reservations", from: "held", to: "released"),
                move(from: "available", to: "reserved")
            )
        case .lacksBarrier:
            (
                .inventory, change(of: "reservations", from: "held", to: "released"),
                "DELETE FROM reservation_lines WHERE \(own); DELETE FROM reservations WHERE \(own)"
            )
        case .chargesTwice:
            (
                .payment, change(of: "charges", from: "pending", to: "pending") + " AND NEW.last_four = '4242'",
                "INSERT INTO ledger VALUES (NEW.order_id, NEW.order_id, 'charge', 2 * NEW.amount, NEW.currency, 0)"
            )
        case .refundsTwice:
            (
                .payment, change(of: "charges", from: "refunded", to: "refunded"),
                "UPDATE ledger SET amount = amount - NEW.amount WHERE \(own) AND kind = 'refund'"
            )
        }
    }
}
