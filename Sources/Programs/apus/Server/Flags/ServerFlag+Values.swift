import ApusControlPlane
import ApusText

extension ServerFlag {
    /// Removes surrounding white space and quotes, which env files and the argument lists of containers keep.
    static func unquoted(_ text: String) -> String {
        var text = text.trimmed
        for (first, last) in [("\"", "\""), ("'", "'"), ("\u{201C}", "\u{201D}"), ("\u{2018}", "\u{2019}")]
        where text.count > 1 && text.hasPrefix(first) && text.hasSuffix(last) {
            text = String(text.dropFirst().dropLast()).trimmed
        }
        return text
    }

    /// The normalized value; case-insensitive unless it is free text.
    func plain(_ text: String) -> String {
        let text = Self.unquoted(text)
        switch kind {
        case .text, .names, .anything: return text
        case .choice(let choices): return choices.first { $0.lowercased() == text.plainCode.lowercased() } ?? text
        default: return text.plainCode
        }
    }

    /// Why `text` is not a valid value of this flag; nil if it is.
    func validationError(_ text: String) -> String? {
        switch kind {
        case .text, .names, .anything: nil
        case .truth: Self.truth(text) == nil ? "'\(text)' is not true or false" : nil
        case .number(let range, let unit): validationError(number: text, range, unit)
        case .duration:
            GoDuration.parse(text) == nil && !text.isEmpty
                ? "'\(text)' is not a duration such as 5s, 100ms or 1h30m" : nil
        case .choice(let choices):
            choices.contains(text) ? nil : "'\(text)' is not one of \(Self.quoted(choices))"
        case .urls:
            text.isEmpty && standard.isEmpty ? nil : Self.validationError(urls: text)
        }
    }

    /// Parses a Boolean as Go and YAML 1.1 do.
    static func truth(_ text: String) -> Bool? {
        switch text.lowercased() {
        case "1", "t", "true", "y", "yes", "on": true
        case "0", "f", "false", "n", "no", "off": false
        default: nil
        }
    }

    /// Parses an integer as Go does, including 0x10 and 1_000.
    static func integer(_ text: String) -> Int64? {
        if let number = Int64(text) { return number }
        let digits = text.replacing("_", with: "").lowercased()
        for (prefix, radix) in [("0x", 16), ("0o", 8), ("0b", 2)] where digits.hasPrefix(prefix) {
            return Int64(digits.dropFirst(2), radix: radix)
        }
        return text.first?.isNumber == true ? Int64(digits) : nil
    }

    private func validationError(number text: String, _ range: ClosedRange<Int64>, _ unit: String) -> String? {
        guard let number = Self.integer(text) else {
            return "'\(text)' is not a whole number\(unit.isEmpty ? "" : " of \(unit)"), such as \(standard)"
        }
        if range.contains(number) { return nil }
        return range.upperBound == .max
            ? "\(text) is out of range; at least \(range.lowerBound) \(unit)"
            : "\(text) is out of range; from \(range.lowerBound) to \(range.upperBound) \(unit)"
    }

    private static func validationError(urls text: String) -> String? {
        do {
            _ = try ServiceURL.list(text)
            return nil
        } catch { return error.message }
    }

    private static func quoted(_ choices: [String]) -> String {
        choices.map { $0.isEmpty ? "''" : $0 }.joined(separator: ", ")
    }
}
