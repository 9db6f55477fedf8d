import ApusSQL

/// An amount in the minor unit of the shop's currency (cents). JSON and SQL carry it as a plain integer.
///
/// Arithmetic throws on overflow instead of wrapping or trapping.
struct Money: RawRepresentable, Codable, Hashable, Sendable, SQLBindable, SQLDecodable {
    /// Negative in the ledger's refunds only.
    let minorUnits: Int64

    var rawValue: Int64 { minorUnits }

    init(_ minorUnits: Int64) { self.minorUnits = minorUnits }
    init(rawValue: Int64) { self.init(rawValue) }

    static let zero = Money(0)

    /// The currency of every price in the shop (ISO 4217).
    static let currency = "EUR"

    /// Returns the amount with its currency, such as "12.30 EUR".
    func text(in currency: String) -> String { "\(decimalText) \(currency)" }

    /// The amount without a currency, such as "12.30".
    var decimalText: String {
        let cents = minorUnits.magnitude % 100
        return "\(minorUnits < 0 ? "−" : "")\(minorUnits.magnitude / 100).\(cents < 10 ? "0" : "")\(cents)"
    }

    func multiplied(by quantity: Int64) throws(MoneyOverflow) -> Money {
        let (product, overflow) = minorUnits.multipliedReportingOverflow(by: quantity)
        guard !overflow else { throw MoneyOverflow() }
        return Money(product)
    }

    static func sum(of amounts: some Sequence<Money>) throws(MoneyOverflow) -> Money {
        var total: Money = .zero
        for amount in amounts {
            let (sum, overflow) = total.minorUnits.addingReportingOverflow(amount.minorUnits)
            guard !overflow else { throw MoneyOverflow() }
            total = Money(sum)
        }
        return total
    }
}

/// An amount does not fit in 64 bits of minor units.
struct MoneyOverflow: Error, Equatable {}

extension Money: Comparable {
    static func < (left: Money, right: Money) -> Bool { left.minorUnits < right.minorUnits }
}
