import ApusApp
import ApusStock

/// The outcome of a `ReservationStep`. Only `done` has moved stock.
enum ReservationOutcome: GatedOutcome, Hashable, Sendable {
    case done(Reservation)
    /// The units could not be taken.
    case stock(StockError)
    case noReservation
    /// The order was compensated, so nothing may be reserved for it any more.
    case released
    /// The order has a reservation of other products or quantities.
    case differs
    /// Retention may have removed the order's reservation.
    case retired(generation: Int64)

    var retiredGeneration: Int64? { if case .retired(let generation) = self { generation } else { nil } }

    /// Returns the reservation, or throws the `StockError` or a `Problem`. The detail of a 409 may become an order's reason.
    @discardableResult
    func get() throws -> Reservation {
        switch self {
        case .done(let reservation): return reservation
        case .stock(let error): throw error
        case .noReservation:
            throw Problem(
                "no-reservation", status: 404, title: "No Reservation",
                detail: "There is no reservation for this order.")
        case .released:
            throw Problem(
                "reservation-released", status: 409, title: "Reservation Released",
                detail: "The order was cancelled, so nothing can be reserved or sold for it.")
        case .differs:
            throw Problem(
                "reservation-differs", status: 409, title: "Reservation Differs",
                detail: "We could not reserve the items of your order. Please order again.")
        case .retired: throw RetentionGate.orderEnded
        }
    }
}

extension StockError {
    /// The error of an order's step: a `SagaWait` while the order may still get its units, and otherwise a `Problem` 409.
    var forOrder: any Error {
        switch self {
        case .outOfStock(let shortage):
            if let position = shortage.position {
                // Orders further back ask less often: they are less likely to get a unit, and there are more of them.
                return SagaWait(
                    "number \(position) in the queue for stock", pause: .milliseconds(100 + 10 * min(position, 500)))
            }
            if shortage.isUnconfirmed { return Self.unconfirmed.forOrder }
            return Problem(
                "out-of-stock", status: 409, title: "Out of Stock",
                detail: "Not enough “\(shortage.productID)” in stock: \(shortage.requested) requested, "
                    + "\(shortage.available) available.")
        case .unconfirmed: return SagaWait("stock from another partition", pause: .milliseconds(500))
        case .unknownProduct(let id):
            return Problem(
                "unknown-product", status: 409, title: "Unknown Product", detail: "There is no product “\(id)”.")
        }
    }
}
