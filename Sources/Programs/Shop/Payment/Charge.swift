import ApusSQL

struct Charge: Encodable, Hashable, Sendable {
    enum State: String, Codable, Sendable, SQLBindable, SQLDecodable {
        /// The bank was asked and has not responded, so it may have taken the money. Any other state can follow.
        case pending
        /// The money was taken. Only `refunded` can follow.
        case approved
        /// The bank declined. No money has moved, and none will.
        case declined
        case refunded
        /// Cancelled before any money moved, possibly before the charge was requested. A late charge is rejected.
        case cancelled
    }

    let orderID: String
    var state: State
    let amount: Money
    let currency: String
    let lastFour: String
    let cardFingerprint: String
    /// The number of times that the bank's response was lost after it had taken the money.
    var silences: Int

    /// The members of a response, which must not have the card's fingerprint.
    enum CodingKeys: String, CodingKey {
        case orderID = "order_id"
        case state = "status"
        case amount, currency
        case lastFour = "last_four"
    }
}
