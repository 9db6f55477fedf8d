/// All data that the saga of an order needs. It is written once, with the order.
///
/// It holds a token for the card, never its number. It is a class, because every step passes it on several times.
final class OrderSagaState: Codable, Sendable {
    let orderID: String
    let userID: String
    let cartVersion: Int64
    let lines: [StockClaim.Line]
    let total: Int64
    let currency: String
    let cardToken: String

    init(_ order: Order, cartVersion: Int64, cardToken: String) {
        orderID = order.id
        userID = order.userID
        self.cartVersion = cartVersion
        lines = order.quantities
        total = order.total
        currency = order.currency
        self.cardToken = cardToken
    }

    var checkout: CartRPC.Checkout { CartRPC.Checkout(orderID: orderID, userID: userID, version: cartVersion) }
    var goods: InventoryRPC.Goods { InventoryRPC.Goods(orderID: orderID, userID: userID, lines: lines) }

    var payment: PaymentRPC.Payment {
        PaymentRPC.Payment(
            orderID: orderID, userID: userID, amount: Money(total), currency: currency, cardToken: cardToken)
    }
}
