import ApusApp
import ApusObservability

/// All data that the saga of an order needs. It is written once, with the order.
///
/// It holds a token for the card, never its number. It is a class, because every step passes it on several times.
final class OrderSagaState: Codable, Sendable {
    let orderID: String
    let userID: String
    let cartVersion: Int64
    let lines: [Cart.Line]
    let total: Int64
    let currency: String
    let cardToken: String

    init(_ order: Order, cartVersion: Int64, cardToken: String) {
        orderID = order.id
        userID = order.userID
        self.cartVersion = cartVersion
        lines = order.lines.map { Cart.Line(productID: $0.productID, quantity: $0.quantity) }
        total = order.total
        currency = order.currency
        self.cardToken = cardToken
    }

    var reservation: InventoryAPI.ReserveRequest { InventoryAPI.ReserveRequest(orderID: orderID, lines: lines) }

    private static let userMember: [UInt8] = Array(#""userID":""#.utf8)

    /// Returns the user of a stored state. Members are sorted, so it is last.
    static func userID(in stored: [UInt8]) -> String? {
        let text: ArraySlice<UInt8> = stored.dropLast(2)
        if let quote = text.lastIndex(of: UInt8(ascii: "\"")),
            text[...quote].suffix(userMember.count) == userMember[...]
        {
            return String(decoding: text[(quote + 1)...], as: UTF8.self)
        }
        return userID(inUnsorted: stored)
    }

}
