import ApusApp

extension Problem {
    /// The error that a step throws for this response: `SagaAbort` for a rejection, `SagaWait`, or the problem itself.
    var asStepError: any Error {
        if slug == "stock-unconfirmed" { return SagaWait("stock from another partition", pause: .milliseconds(500)) }
        if slug == "out-of-stock", case .integer(let position) = extensions["position"] {
            // Orders further back poll less often: they are less likely to get a unit, and there are more of them.
            return SagaWait(
                "number \(position) in the queue for stock", pause: .milliseconds(100 + 10 * min(position, 500)))
        }
        // These statuses are transient, and a stale token only means that another coordinator has the order.
        let isRejection: Bool = ![401, 403, 408, 421, 425, 429].contains(status) && slug != "stale-fencing-token"
        guard (400..<500).contains(status), isRejection else { return self }
        return SagaAbort(reasonForBuyer ?? "We could not complete your order. Please order again.", isFinal: false)
    }

    /// Whether this cancels the order for a reason that is hidden from the buyer, so that only the log can explain it.
    var isUnexpectedRejection: Bool { reasonForBuyer == nil && asStepError is SagaAbort }

    /// The reason to show to the buyer, or nil for the many rejections whose detail is meant for the calling service.
    private var reasonForBuyer: String? {
        switch slug {
        case "card-declined", "out-of-stock", "unknown-product": String((detail ?? title).prefix(200))
        case "cart-changed", "cart-empty":
            "Your cart has changed since you placed the order. Please check it and order again."
        case "unknown-card-token":
            "We could not process your order in time, and we keep card details only briefly. The items are back in your cart. Please order again."
        default: nil
        }
    }
}
