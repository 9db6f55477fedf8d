enum PaymentAPI {
    struct CardRequest: Codable, Sendable {
        let cardNumber: String

        enum CodingKeys: String, CodingKey { case cardNumber = "card_number" }
    }

    struct CardResponse: Codable, Hashable, Sendable {
        /// A short-lived substitute for the card number.
        let cardToken: String
        let lastFour: String

        enum CodingKeys: String, CodingKey {
            case cardToken = "card_token"
            case lastFour = "last_four"
        }
    }

    struct ChargeRequest: Codable, Hashable, Sendable {
        let orderID: String
        let amount: Money
        let currency: String
        let cardToken: String

        enum CodingKeys: String, CodingKey {
            case orderID = "order_id"
            case amount
            case currency
            case cardToken = "card_token"
        }
    }
}
