/// A cart with its current prices.
struct CartSnapshot: Sendable {
    let lines: [OrderLine]
    let total: Int64
    /// Changes with every change of the cart, so that an order takes exactly what its owner saw.
    let version: Int64

    init(_ cart: CartAPI.CartResponse) {
        lines = cart.lines.map { line in
            OrderLine(
                productID: line.productID, name: line.name, unitPrice: line.unitPrice.minorUnits,
                quantity: line.quantity, total: line.total.minorUnits)
        }
        total = cart.total.minorUnits
        version = cart.version
    }

    /// Whether the lines add up to the total. The prices come from another service, so they are checked again here.
    var isSound: Bool {
        var sum: Int64 = 0
        for line in lines {
            let (next, overflow) = sum.addingReportingOverflow(line.total)
            guard line.isSound, !overflow else { return false }
            sum = next
        }
        return sum == total
    }
}
