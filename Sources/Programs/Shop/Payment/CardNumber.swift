import ApusText

/// The number of a payment card. It prints as its last four digits, so that it cannot slip into a log.
struct CardNumber: Hashable, Sendable, CustomStringConvertible, CustomDebugStringConvertible, CustomReflectable {
    /// 12 to 19 digits (ISO/IEC 7812-1).
    let digits: String

    /// Accepts white space and dashes between the digits. Returns nil if the length or the Luhn check digit is wrong.
    init?(_ input: String) {
        guard input.utf8.count <= 200 else { return nil }
        // Japanese keyboards have the long vowel where others have the hyphen.
        let isBare = input.utf8.allSatisfy { (48...57).contains($0) }
        let digits = isBare ? input : input.plainCode.filter { !$0.isWhitespace && $0 != "-" && $0 != "ー" }
        guard (12...19).contains(digits.utf8.count), Self.passesLuhn(digits.utf8) else { return nil }
        self.digits = digits
    }

    var lastFour: String { String(Substring(digits.utf8.suffix(4))) }

    var description: String { "card ending in \(lastFour)" }
    var debugDescription: String { description }
    var customMirror: Mirror { Mirror(self, children: []) }

    private static func passesLuhn(_ digits: String.UTF8View) -> Bool {
        var sum = 0
        for (position, digit) in digits.reversed().enumerated() {
            guard (48...57).contains(digit) else { return false }
            let value = Int(digit - 48)
            let doubled = position % 2 == 1 ? value * 2 : value
            sum += doubled > 9 ? doubled - 9 : doubled
        }
        return sum % 10 == 0
    }
}
