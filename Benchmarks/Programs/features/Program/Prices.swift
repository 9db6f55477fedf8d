import ApusApp

struct CartLine: Codable {
    let sku: String
    let title: String
    let quantity: Int
    let cents: Int
    let discount: Double
    let isGift: Bool
}

struct Quote: Codable {
    let sku: String
    let title: String
    let totalCents: Int
    let currency: String
    let isGift: Bool

    init(for line: CartLine) {
        sku = line.sku
        title = line.title
        totalCents = Int((Double(line.quantity * line.cents) * (1 - line.discount)).rounded())
        currency = "EUR"
        isGift = line.isGift
    }
}

struct Prices: Component {
    static let quote: RPCMethod<CartLine, Quote> = .init("Prices.Quote", .idempotent, rest: "POST /quotes")

    static func build(_ app: ComponentContext) {
        app.expose(quote, to: .users) { line in Quote(for: line) }
    }
}

/// The same method with a rate for each user, which no client reaches.
struct LimitedPrices: Component {
    static let quote: RPCMethod<CartLine, Quote> = .init(
        "LimitedPrices.Quote", .idempotent, rest: "POST /limited/quotes")

    static func build(_ app: ComponentContext) {
        app.expose(quote, to: .users) { line in Quote(for: line) }
        app.configure(quote, rate: .init(permits: 1_000_000, per: .seconds(1)))
    }
}

/// Gets each quote from `Prices`, which runs in another process.
struct Checkout: Component {
    static let quote: RPCMethod<CartLine, Quote> = .init("Checkout.Quote", .idempotent, rest: "POST /checkout/quotes")

    static func build(_ app: ComponentContext) {
        let prices: Peer = app.peer(Prices.self)
        app.expose(quote, to: .users) { line in try await prices.call(Prices.quote, line) }
    }
}
