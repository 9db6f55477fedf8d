import ApusPromQL
import Foundation

/// Numbers and times as Go's `fmt` and Prometheus' `humanize…` write them.
enum GoFormat {
    private static let maxWidth = 1_000

    /// Like Go's `Print`, adds a space between two values if neither is a string.
    static func print(_ values: [TemplateValue]) -> String {
        var (result, wasText) = ("", true)
        for value in values {
            let isText = if case .string = value { true } else { false }
            result += (isText || wasText ? "" : " ") + value.text
            wasText = isText
        }
        return result
    }

    static func printf(_ format: String, _ arguments: ArraySlice<TemplateValue>) -> String {
        var (rest, arguments, result) = (format[...], arguments, "")
        func take(_ allowed: String) -> String {
            let taken = rest.prefix(while: allowed.contains)
            rest = rest[taken.endIndex...]
            return String(taken)
        }
        while let character = rest.popFirst() {
            guard character == "%" else {
                result.append(character)
                continue
            }
            let (flags, width) = (take("+-0 #"), min(Int(take("0123456789")) ?? 0, maxWidth))
            let precision = take(".").isEmpty ? nil : min(Int(take("0123456789")) ?? 0, maxWidth)
            guard let verb = rest.popFirst() else { return result + "%!(NOVERB)" }
            guard verb != "%", let value = arguments.popFirst() else {
                result += verb == "%" ? "%" : "%!\(verb)(MISSING)"
                continue
            }
            guard var text = formatted(value, verb, precision) else {
                result += "%!\(verb)(\(type(of: value))=\(formatted(value, "v", precision) ?? ""))"
                continue
            }
            if flags.contains("+"), verb != "v", text.first?.isNumber == true, type(of: value) != "string" {
                text = "+" + text
            }
            let missing = max(0, width - text.unicodeScalars.count)
            if flags.contains("0"), !flags.contains("-"), !["+Inf", "-Inf", "NaN"].contains(text) {
                text.insert(
                    contentsOf: String(repeating: "0", count: missing),
                    at: text.prefix(1).prefix(while: "+-".contains).endIndex)
            } else {
                text.insert(
                    contentsOf: String(repeating: " ", count: missing),
                    at: flags.contains("-") ? text.endIndex : text.startIndex)
            }
            result += text
        }
        guard !arguments.isEmpty else { return result }
        return result + "%!(EXTRA \(arguments.map { "\(type(of: $0))=\($0.text)" }.joined(separator: ", ")))"
    }

    static func short(_ value: Double) -> String { value.isFinite ? String(format: "%.4g", value) : value.goText() }

    static func humanize(_ value: Double) -> String {
        guard value.magnitude < 1, value != 0 else {
            return scaled(value, by: 1000, ["k", "M", "G", "T", "P", "E", "Z", "Y"])
        }
        var (value, prefix) = (value, "")
        for next in ["m", "u", "n", "p", "f", "a", "z", "y"] where value.magnitude < 1 {
            (value, prefix) = (value * 1000, next)
        }
        return short(value) + prefix
    }

    static func humanize1024(_ value: Double) -> String {
        scaled(value, by: 1024, ["ki", "Mi", "Gi", "Ti", "Pi", "Ei", "Zi", "Yi"])
    }

    static func humanizeDuration(_ seconds: Double) -> String {
        guard let whole = Int(exactly: seconds.magnitude.rounded(.down)) else { return short(seconds) }
        guard whole >= 60 else { return humanize(seconds) + "s" }
        let parts = [(whole / 86_400, "d"), (whole / 3600 % 24, "h"), (whole / 60 % 60, "m"), (whole % 60, "s")]
        return (seconds < 0 ? "-" : "") + parts.drop { $0.0 == 0 }.map { "\($0)\($1)" }.joined(separator: " ")
    }

    static func humanizeTimestamp(_ seconds: Double) -> String {
        guard let nanoseconds = Int64(exactly: (seconds * 1e9).rounded(.towardZero)) else { return short(seconds) }
        return GoTime(milliseconds: nanoseconds / 1_000_000).description
    }

    /// Formats a duration as Go prints it, such as `1h2m0.5s` or `250ms`.
    static func duration(_ nanoseconds: Int) -> String {
        let total: UInt = nanoseconds.magnitude
        let second: UInt = 1_000_000_000
        let units: [(size: UInt, name: String)] = [(second, "s"), (1_000_000, "ms"), (1_000, "µs"), (1, "ns")]
        guard let unit = units.first(where: { total >= $0.size }) else { return "0s" }
        let minutes: UInt = total / (60 * second)
        let rest: UInt = total % (60 * second)
        var fraction: Substring = String(unit.size + rest % unit.size).dropFirst()
        while fraction.last == "0" { fraction.removeLast() }
        var text: String = nanoseconds < 0 ? "-" : ""
        if minutes >= 60 { text += "\(minutes / 60)h" }
        if minutes > 0 { text += "\(minutes % 60)m" }
        return text + "\(rest / unit.size)\(fraction.isEmpty ? "" : ".")\(fraction)\(unit.name)"
    }

    private static func scaled(_ value: Double, by factor: Double, _ prefixes: [String]) -> String {
        var (value, prefix) = (value, "")
        for next in prefixes where value.isFinite && value.magnitude >= factor {
            (value, prefix) = (value / factor, next)
        }
        return short(value) + prefix
    }

    /// Nil if the verb is not for this type.
    private static func formatted(_ value: TemplateValue, _ verb: Character, _ precision: Int?) -> String? {
        switch (value, verb) {
        case (.float(let number), "f"), (.float(let number), "e"), (.float(let number), "g"), (.float(let number), "v"),
            (.float(let number), "F"), (.float(let number), "E"):
            guard number.isFinite, precision != nil || !"gv".contains(verb) else { return number.goText() }
            return String(format: "%.\(precision ?? 6)\(verb == "v" ? "g" : verb)", number)
        case (.string(let text), "s"), (.string(let text), "v"):
            return String(text.unicodeScalars.prefix(precision ?? .max))
        case (.string(let text), "q"): return text.quoted
        case (.int(let number), "x"): return String(number, radix: 16)
        case (.int(let number), "d"), (.duration(let number), "d"), (.named(let number, _), "d"): return "\(number)"
        case (.int, "s"), (.float, "s"), (.bool, "s"), (.nothing, "s"): return nil
        case (.bool, "t"), (_, "s"), (_, "v"): return value.text
        default: return nil
        }
    }

    private static func type(of value: TemplateValue) -> String {
        switch value {
        case .float: "float64"
        case .int: "int"
        case .bool: "bool"
        default: "string"
        }
    }
}
