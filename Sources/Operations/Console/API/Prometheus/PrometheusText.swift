import ApusPromQL
import ApusTelemetryStore
import ApusText

/// A page of metrics in Prometheus's text format 0.0.4 or in OpenMetrics, with plain or quoted names.
struct PrometheusText: Sendable {
    /// One sample, as the target wrote it.
    struct Line: Sendable {
        /// Includes the metric's name. Empty values are kept, because they matter to `honor_labels`.
        var labels: [String: String]
        var value: Double
        /// Unix milliseconds.
        var time: Int64?
        var exemplar: (labels: [String: String], value: Double, time: Int64?)?
    }

    static let maxSamples: Int = 200_000

    private(set) var lines: [Line] = []
    private(set) var metadata: [String: MetricMetadata] = [:]

    /// Creates the page of a scrape that failed.
    init() {}

    /// - Throws: `ConsoleError` with the number of the line.
    init(_ text: [UInt8], isOpenMetrics: Bool) throws {
        var (rest, number, hasEnded) = (text[...], 0, false)
        while !rest.isEmpty {
            let whole = rest.prefix { $0 != 0x0A }
            rest = rest.dropFirst(whole.count + 1)
            number += 1
            var reader = LineReader(rest: whole, isOpenMetrics: isOpenMetrics)
            guard !reader.isAtEnd() else { continue }
            if reader.take("#") {
                let keyword: String? = reader.word()
                hasEnded = keyword == "EOF"
                if let keyword { read(keyword, from: &reader) }
            } else if let line = reader.line() {
                hasEnded = false
                lines.append(line)
            } else {
                throw ConsoleError(
                    "line \(number) is not \(isOpenMetrics ? "OpenMetrics" : "Prometheus's text format")")
            }
            guard max(lines.count, metadata.count) <= Self.maxSamples else {
                throw ConsoleError("there are more than \(Self.maxSamples) samples")
            }
        }
        guard hasEnded || !isOpenMetrics else { throw ConsoleError("the OpenMetrics text does not end with # EOF") }
    }

    private mutating func read(_ keyword: String, from reader: inout LineReader) {
        guard ["TYPE", "HELP", "UNIT"].contains(keyword), let name = reader.name() else { return }
        var family: MetricMetadata = metadata[name] ?? MetricMetadata(name: name)
        switch keyword {
        case "TYPE": family.type = reader.word().flatMap { $0 == "untyped" ? nil : $0 } ?? "unknown"
        case "UNIT": family.unit = reader.word() ?? ""
        default: family.help = reader.isAtEnd() ? "" : reader.unescaped(isQuoted: false) ?? ""
        }
        metadata[name] = family
    }
}

/// Reads the parts of one line. Each method skips blanks first, and returns nil for what is malformed.
private struct LineReader {
    var rest: ArraySlice<UInt8>
    let isOpenMetrics: Bool

    mutating func isAtEnd() -> Bool {
        while let byte = rest.first, Self.isBlank(byte) { rest.removeFirst() }
        return rest.isEmpty
    }

    mutating func take(_ mark: Unicode.Scalar) -> Bool {
        guard !isAtEnd(), rest.first == UInt8(ascii: mark) else { return false }
        rest.removeFirst()
        return true
    }

    mutating func word() -> String? {
        token { (0x61...0x7A).contains($0 | 0x20) || (0x30...0x3A).contains($0) || $0 == 0x5F }
    }

    mutating func name() -> String? { take("\"") ? unescaped(isQuoted: true) : word() }

    mutating func line() -> PrometheusText.Line? {
        let known: [String: String] = word().map { [Labels.metricName: $0] } ?? [:]
        guard let labels = take("{") ? pairs(after: known) : known, labels[Labels.metricName]?.isEmpty == false,
            let (value, time) = sample()
        else { return nil }
        var line = PrometheusText.Line(labels: labels, value: value, time: time)
        if isOpenMetrics, take("#") {
            guard take("{"), let labels = pairs(after: [:]), let (value, time) = sample() else { return nil }
            line.exemplar = (labels, value, time)
        }
        return isAtEnd() ? line : nil
    }

    /// Reads up to the closing quote, or to the end of the line. An unknown escape sequence stays as it is.
    mutating func unescaped(isQuoted: Bool) -> String? {
        var (bytes, isClosed) = ([UInt8](), !isQuoted)
        while var byte = rest.popFirst() {
            if isQuoted, byte == UInt8(ascii: "\"") {
                isClosed = true
                break
            }
            if byte == UInt8(ascii: "\\"), let next = rest.first,
                next == byte || next == UInt8(ascii: "n") || next == UInt8(ascii: "\"") && (isQuoted || isOpenMetrics)
            {
                byte = rest.removeFirst() == UInt8(ascii: "n") ? 0x0A : next
            }
            bytes.append(byte)
        }
        return isClosed ? CombiningMarks.bounded(String(decoding: bytes, as: UTF8.self)) : nil
    }

    /// Reads up to the closing brace. A quoted name without a value is the name of the metric.
    private mutating func pairs(after known: [String: String]) -> [String: String]? {
        var labels: [String: String] = known
        while !take("}") {
            let isQuoted: Bool = rest.first == UInt8(ascii: "\"")
            guard var name = name(), !name.isEmpty else { return nil }
            var value: String? = isQuoted ? name : nil
            if take("=") { value = take("\"") ? unescaped(isQuoted: true) : nil } else { name = Labels.metricName }
            guard let value, labels.updateValue(value, forKey: name) == nil,
                take(",") || rest.first == UInt8(ascii: "}")
            else { return nil }
        }
        return labels
    }

    /// Reads a value and its optional timestamp, which is in seconds in OpenMetrics and otherwise in milliseconds.
    private mutating func sample() -> (value: Double, time: Int64?)? {
        guard var value = number().flatMap({ Double($0) }) else { return nil }
        // A NaN with a payload could be a stale marker.
        if value.isNaN { value = .nan }
        guard let text = number() else { return (value, nil) }
        let time: Int64? =
            isOpenMetrics ? Double(text).flatMap { Int64(exactly: ($0 * 1000).rounded(.towardZero)) } : Int64(text)
        return time == nil ? nil : (value, time)
    }

    private mutating func number() -> String? { token { !Self.isBlank($0) && $0 != UInt8(ascii: "#") && $0 < 0x80 } }

    private mutating func token(while fits: (UInt8) -> Bool) -> String? {
        guard !isAtEnd(), case let bytes = rest.prefix(while: fits), !bytes.isEmpty else { return nil }
        rest = rest[bytes.endIndex...]
        return String(decoding: bytes, as: UTF8.self)
    }

    private static func isBlank(_ byte: UInt8) -> Bool { byte == 0x20 || byte == 0x09 || byte == 0x0D }
}
