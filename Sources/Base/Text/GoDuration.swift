import ApusPrimitives

/// Durations as Go writes them: a sequence of numbers with units, such as "300ms", "1.5h" or "2h45m". Blanks are ignored.
package enum GoDuration {
    /// The longest first.
    private static let units: [(suffix: String, nanoseconds: Int64)] = [
        ("h", 3_600_000_000_000), ("m", 60_000_000_000), ("s", 1_000_000_000), ("ms", 1_000_000), ("us", 1_000),
        ("µs", 1_000), ("μs", 1_000), ("ns", 1),
    ]

    /// Returns nil for a duration that is invalid, negative, or longer than 292 years.
    package static func parse(_ text: String) -> Duration? {
        var rest = text.filter { !$0.isWhitespace }[...]
        if rest == "0" { return .zero }
        if rest.hasPrefix("+") { rest.removeFirst() }
        var total: Int128 = 0
        repeat {
            let digits = rest.prefix(while: isInNumber)
            let letters = rest[digits.endIndex...].prefix { !isInNumber($0) }
            let suffix = letters.trimmed
            guard let unit = units.first(where: { $0.suffix == suffix }),
                let part = nanoseconds(digits, unit: unit.nanoseconds)
            else { return nil }
            total += part
            guard total <= Int64.max else { return nil }
            rest = rest[letters.endIndex...]
        } while !rest.isEmpty
        return .nanoseconds(Int64(total))
    }

    /// Returns the exact text in the longest unit that gives a whole number, such as `90m`.
    package static func text(_ duration: Duration) -> String {
        let total = duration.nanoseconds
        guard total != 0, let unit = units.first(where: { total % $0.nanoseconds == 0 }) else { return "0s" }
        return "\(total / unit.nanoseconds)\(unit.suffix)"
    }

    private static func isInNumber(_ character: Character) -> Bool {
        character.isASCII && (character.isNumber || character == ".")
    }

    private static func nanoseconds(_ digits: Substring, unit: Int64) -> Int128? {
        if let whole = Int64(digits) { return Int128(whole) * Int128(unit) }
        guard let number = Double(digits), let product = Int64(exactly: (number * Double(unit)).rounded()) else {
            return nil
        }
        return Int128(product)
    }
}
