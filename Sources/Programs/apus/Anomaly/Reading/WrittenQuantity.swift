import ApusCSV
import ApusPrimitives
import ApusText

/// A value of a metric: a `WrittenNumber`, or a duration in several units, such as `1m 30s`.
struct WrittenQuantity {
    private static let nullMarkers: Set<String> = [
        "--", "?", "\\n", "nil", "<nil>", "(null)", "(empty)", "(blank)", "missing", "(missing value)", "no data",
        "nodata", "n.a.", "k.a.", "∞", "+∞", "-∞", "#n/a n/a",
    ]

    let withPoint: Double?
    let withComma: Double?
    let unit: String

    init?(_ text: String) {
        if let number = WrittenNumber(text) {
            // A class of HTTP status codes is a name.
            guard number.unit != "xx", number.unit != "XX" else { return nil }
            withPoint = number.withPoint
            withComma = number.withComma
            unit = number.unit
        } else {
            guard let duration = GoDuration.parse(text) else { return nil }
            withPoint = duration.seconds
            withComma = duration.seconds
            unit = "s"
        }
    }

    /// Returns whether a cell stands for a missing value. That includes the errors of spreadsheets, such as `#DIV/0!`.
    static func isMissing(_ text: String) -> Bool {
        if text.isEmpty { return true }
        if text.startsWithDigit { return false }
        return WrittenNumber.isBlank(text) || nullMarkers.contains(text.lowercased()) || text.hasPrefix("NaN ")
            || text.hasPrefix("#") && text.dropFirst().first?.isUppercase == true
    }
}

extension String {
    var startsWithDigit: Bool { utf8.first.map { $0 >= 0x30 && $0 <= 0x39 } ?? false }
}
