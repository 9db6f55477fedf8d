import ApusCSV
import ApusText

/// Parses prices and quantities as people and spreadsheets write them.
struct AmountParser {
    enum ParseError: Error, Equatable, CustomStringConvertible {
        case ambiguous
        case currency(String)
        case invalid(String)

        var description: String {
            switch self {
            case .ambiguous: "is ambiguous, because its mark may separate decimals or thousands"
            case .currency(let name): "is in \(name), but the shop sells in \(Money.currency)"
            case .invalid(let reason): reason
            }
        }
    }

    private static let euro: Set<String> = ["€", "eur", "euro", "euros"]
    private static let otherCurrencies: Set<Substring> = Set(
        """
        usd gbp chf jpy cny rmb cad aud nzd sek nok dkk isk pln czk huf ron bgn rub uah try inr brl mxn zar krw hkd sgd \
        aed ils dollar dollars kr zł zl kč kc lei
        """.split(separator: " "))
    private static let countUnits: Set<String> = [
        "", "pc", "pcs", "pieces", "units", "st", "stk", "stück", "uds", "pz",
    ]

    /// The mark that decides numbers such as `1,234`.
    var decimalMark: DecimalMark?
    var ignoresCurrency: Bool = false

    static func isCurrency(_ word: String) -> Bool {
        let word = word.lowercased()
        return euro.contains(word) || otherCurrencies.contains(word[...])
            || word.count <= 3 && word.last?.isCurrencySymbol == true
    }

    /// Returns the decimal mark of the numbers that can be read in only one way, or nil if there are none or they differ.
    static func decimalMark(of texts: [String]) -> DecimalMark? {
        let marks: [DecimalMark] = texts.compactMap { text in
            if plainValue(text) != nil { return text.utf8.lazy.compactMap(mark).first }
            guard let number = split(text)?.number else { return nil }
            return number.withComma == nil ? .point : number.withPoint == nil ? .comma : nil
        }
        return Set(marks).count == 1 ? marks.first : nil
    }

    /// Returns a price in cents.
    ///
    /// - Parameters:
    ///   - isInCents: whether the text counts cents instead of euros.
    ///   - rounds: whether fractions of a cent are rounded instead of rejected.
    func cents(_ text: String, isInCents: Bool = false, rounds: Bool = false) throws(ParseError) -> Int64 {
        let (value, unit) = try parse(text)
        guard unit.isEmpty || Self.isCurrency(unit) else { throw .invalid("is not a number in \(Money.currency)") }
        try check(currency: unit)
        guard value >= 0 else { throw .invalid("is negative") }
        let cents = isInCents ? value : value * 100
        // The tolerance admits the noise of binary fractions, such as 19.989999771, but not a fourth decimal.
        guard rounds || abs(cents - cents.rounded()) < 0.009 else { throw .invalid("has fractions of a cent") }
        return Int64(cents.rounded())
    }

    /// Returns a number of units, which may be negative.
    func quantity(_ text: String) throws(ParseError) -> Int64 {
        let (value, unit) = try parse(text)
        guard Self.countUnits.contains(unit.lowercased()), abs(value - value.rounded()) < 1e-6 else {
            throw .invalid("is not a whole number")
        }
        return Int64(value.rounded())
    }

    func check(currency: String) throws(ParseError) {
        guard !ignoresCurrency, !currency.isEmpty, !Self.euro.contains(currency.lowercased()) else { return }
        throw .currency(currency.excerpt)
    }

    private func parse(_ text: String) throws(ParseError) -> (value: Double, unit: String) {
        if let value = Self.plainValue(text) { return (value, "") }
        if let currency = Self.currencyOfAccountingZero(text) { return (0, currency) }
        guard let (number, unit) = Self.split(text), var value = number.withPoint ?? number.withComma else {
            throw .invalid("is not a number")
        }
        if let other = number.withComma, other != value {
            guard let decimalMark else { throw .ambiguous }
            if decimalMark == .comma { value = other }
        }
        guard abs(value) < 1e13 else { throw .invalid("is too large") }
        return (value, unit)
    }

    private static func mark(_ byte: UInt8) -> DecimalMark? {
        byte == UInt8(ascii: ".") ? .point : byte == UInt8(ascii: ",") ? .comma : nil
    }

    /// The fast path for digits with at most two decimals, which is what most cells hold.
    private static func plainValue(_ text: String) -> Double? {
        let parts = Array(text.utf8).split(omittingEmptySubsequences: false) { mark($0) != nil }
        guard (1...12).contains(parts[0].count),
            parts.count == 1 || parts.count == 2 && (1...2).contains(parts[1].count),
            parts.joined().allSatisfy({ (0x30...0x39).contains($0) })
        else { return nil }
        return Double(String(decoding: Array(parts.joined(separator: ".".utf8)), as: UTF8.self))
    }

    /// The accounting format of spreadsheets shows 0 as a dash beside the currency. A dash alone may mean "unknown".
    private static func currencyOfAccountingZero(_ text: String) -> String? {
        guard text.utf8.count <= 20 else { return nil }
        let signs: String = text.plainCode.filter { $0 != " " }
        let currency: String = signs.filter { $0 != "-" && !$0.isNumber }
        return isCurrency(currency) && [currency + "-", "-" + currency].contains(signs) ? currency : nil
    }

    private static func split(_ text: String) -> (number: WrittenNumber, unit: String)? {
        guard text.utf8.count <= 100 else { return nil }
        let text = text.plainCode.drop { $0 == "'" }
        let prefix = text.prefix { $0.isLetter || $0.isCurrencySymbol }
        let rest = text[prefix.endIndex...]
        guard let last = rest.lastIndex(where: { $0.isNumber || $0 == "-" }) else { return nil }
        var digits = rest[...last].trimmed
        if digits.last == "-" {
            while digits.last == "-" { digits.removeLast() }
            guard digits.count > 1, digits.last == "," || digits.last == "." else { return nil }
            digits += "00"
        }
        // The mark in 1.250E+01 never separates thousands, and a leading zero rules that reading out.
        if digits.first != "-", digits.utf8.contains(where: { $0 | 0x20 == UInt8(ascii: "e") }) {
            digits = "0" + digits
        }
        // The point in "kr.50" ends an abbreviation.
        if prefix.last?.isLetter == true, digits.first == "." { digits.removeFirst() }
        guard let number = WrittenNumber(digits), number.unit.isEmpty else { return nil }
        let suffix = rest[last...].dropFirst().filter { $0 != " " && $0 != "." }
        let isRepeated = euro.contains(prefix.lowercased()) && euro.contains(suffix.lowercased())
        return (number, isRepeated ? String(prefix) : "\(suffix)\(prefix)")
    }
}
