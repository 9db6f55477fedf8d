import Foundation

/// Numbers as people read them: about three digits, and a unit.
enum Figures {
    static func number(_ value: Double) -> String {
        guard value.isFinite else { return value.isNaN ? "NaN" : value > 0 ? "+Inf" : "-Inf" }
        let size = abs(value)
        guard size < 1e15, size == 0 || size >= 0.01 else { return String(format: "%.3g", value) }
        for (factor, unit) in [(1e12, " T"), (1e9, " G"), (1e6, " M")] where size >= factor {
            return number(value / factor) + unit
        }
        if size >= 1e4 { return number(value / 1e3) + " k" }
        let text = String(format: size >= 100 ? "%.0f" : size >= 1 ? "%.1f" : "%.2f", value)
        return text.contains(".") ? text.replacing(/\.?0*$/, with: "") : text
    }

    static func exact(_ value: Double) -> String { value.isFinite ? String(format: "%.12g", value) : number(value) }

    static func count(_ value: Double) -> String { number(value.rounded()) }

    static func rate(_ perSecond: Double) -> String {
        perSecond > 0 && perSecond < 0.01 ? "< 0.01/s" : number(perSecond) + "/s"
    }

    /// - Parameter share: 0 to 1.
    static func percent(_ share: Double) -> String { number(share * 100) + " %" }

    static func duration(seconds: Double?) -> String {
        guard let seconds, seconds.isFinite else { return "–" }
        return switch abs(seconds) {
        case 0: "0"
        case ..<0.001: number(seconds * 1e6) + " µs"
        case ..<1: number(seconds * 1e3) + " ms"
        case ..<120: number(seconds) + " s"
        default: age(seconds: seconds)
        }
    }

    static func duration(nanoseconds: Int64) -> String { duration(seconds: Double(nanoseconds) / 1e9) }

    /// Formats an age as a whole number of seconds, minutes, hours or days.
    static func age(seconds: Double) -> String {
        let (factor, unit): (Double, String) =
            seconds < 120 ? (1, "s") : seconds < 7_200 ? (60, "min") : seconds < 172_800 ? (3_600, "h") : (86_400, "d")
        return "\(number((seconds / factor).rounded(.down))) \(unit)"
    }

    /// Formats the time of day in UTC: `14:05:09`, or `14:05` for a `length` of 5 and `14:05:09.123` for 12.
    static func clock(_ date: Date, length: Int = 8) -> String {
        String(date.ISO8601Format(.init(includingFractionalSeconds: true)).dropFirst(11).prefix(length))
    }
}

extension HTML {
    /// The time of day; the date is in the tooltip.
    static func clock(_ date: Date, length: Int = 8) -> HTML {
        let exact = date.ISO8601Format()
        return "<time class='number' datetime='\(exact)' title='\(exact)'>\(Figures.clock(date, length: length))</time>"
    }

    static func number(_ text: String, _ tone: Tone = .plain) -> HTML {
        tone == .bad || tone == .warning
            ? "<b class='number \(tone.rawValue)'>\(text)</b>" : "<span class='number'>\(text)</span>"
    }

    static func pairs(_ pairs: [(String, HTML)]) -> HTML {
        "<dl class='pairs'>\(pairs.map { "<dt>\($0.0)</dt><dd>\($0.1)</dd>" as HTML })</dl>"
    }
}
