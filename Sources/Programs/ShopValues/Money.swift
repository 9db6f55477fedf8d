public import ApusSQL

/// An amount in the minor unit of the shop's currency (cents). JSON and SQL carry it as a plain integer.
///
/// Arithmetic throws on overflow instead of wrapping or trapping.
public struct Money: RawRepresentable, Codable, Hashable, Sendable, SQLBindable, SQLDecodable {
    /// Negative in the ledger's refunds only.
    public let minorUnits: Int64

    public var rawValue: Int64 { minorUnits }

    public init(_ minorUnits: Int64) { self.minorUnits = minorUnits }
    public init(rawValue: Int64) { self.init(rawValue) }

    public static let zero: Money = Money(0)

    /// The currency of every price in the shop (ISO 4217).
    public static let currency: String = "EUR"

    /// Returns the amount with its currency, such as "12.30 EUR".
    public func text(in currency: String) -> String { "\(decimalText) \(currency)" }

    /// The amount without a currency, such as "12.30".
    public var decimalText: String {
        let cents = minorUnits.magnitude % 100
        return "\(minorUnits < 0 ? "−" : "")\(minorUnits.magnitude / 100).\(cents < 10 ? "0" : "")\(cents)"
    }

    public func multiplied(by quantity: Int64) throws(MoneyOverflow) -> Money {
        let (product, overflow) = minorUnits.multipliedReportingOverflow(by: quantity)
        guard !overflow else { throw MoneyOverflow() }
        return Money(product)
    }

    public static func sum(of amounts: some Sequence<Money>) throws(MoneyOverflow) -> Money {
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
public struct MoneyOverflow: Error, Equatable {}

extension Money: Comparable {
    public static func < (left: Money, right: Money) -> Bool { left.minorUnits < right.minorUnits }
}
