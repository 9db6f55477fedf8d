import ApusObservability
import ApusText

/// Reads Prometheus's text format 0.0.4. Times in the text are ignored: every sample has that of the scrape.
enum PrometheusText {
    static let maximumSamples = 200_000

    private struct Line {
        var name: String
        var labels: [MetricRecord.Label]
        var value: Double
    }

    private struct HistogramName: Hashable {
        let name: String
        let labels: [MetricRecord.Label]
    }

    /// The lines of a histogram become one record; all others are gauges, which PromQL does not tell from counters.
    ///
    /// - Throws: `ConsoleError` with the number of the line.
    static func records(_ text: [UInt8], origin: TelemetryOrigin, unixNanoseconds: Int64) throws -> [MetricRecord] {
        var (records, histogramNames, samples) = ([MetricRecord](), Set<String>(), 0)
        var histograms: [HistogramName: (buckets: [Double: Double], sum: Double)] = [:]
        func add(_ name: String, _ labels: [MetricRecord.Label], _ value: MetricRecord.Value) {
            records.append(
                MetricRecord(origin: origin, name: name, labels: labels, value: value, unixNanoseconds: unixNanoseconds)
            )
        }
        var (rest, number) = (text[...], 0)
        while !rest.isEmpty {
            let whole = rest.prefix { $0 != 0x0A }
            (rest, number) = (rest.dropFirst(whole.count + 1), number + 1)
            let bytes = whole.drop(while: isBlank)
            guard let first = bytes.first else { continue }
            if first == UInt8(ascii: "#") {
                let words = bytes.split(maxSplits: 4, whereSeparator: isBlank).map(string)
                if words.count == 4, words[1] == "TYPE", words[3] == "histogram" { histogramNames.insert(words[2]) }
                continue
            }
            guard let line = line(bytes) else { throw ConsoleError("line \(number) is not Prometheus's text format") }
            samples += 1
            guard samples <= maximumSamples else { throw ConsoleError("there are more than \(maximumSamples) samples") }
            guard let cut = line.name.lastIndex(of: "_"), histogramNames.contains(String(line.name[..<cut])),
                case let suffix = line.name[cut...], ["_bucket", "_sum", "_count"].contains(suffix)
            else {
                add(line.name, line.labels, .gauge(line.value))
                continue
            }
            let key = HistogramName(name: String(line.name[..<cut]), labels: line.labels.filter { $0.name != "le" })
            if suffix == "_sum" {
                histograms[key, default: ([:], 0)].sum = line.value
            } else if let bound = suffix == "_count"
                ? .infinity : line.labels.first(where: { $0.name == "le" }).flatMap({ Double($0.value) }), !bound.isNaN
            {
                histograms[key, default: ([:], 0)].buckets[bound] = line.value
            }
        }
        for (key, parts) in histograms { add(key.name, key.labels, histogram(parts.buckets, sum: parts.sum)) }
        return records
    }

    /// A program that counts while it writes may show a bucket with less than the one below it.
    private static func histogram(_ cumulative: [Double: Double], sum: Double) -> MetricRecord.Value {
        let bounds = cumulative.keys.filter(\.isFinite).sorted()
        var below: UInt64 = 0
        let counts = (bounds + [.infinity]).map { bound -> UInt64 in
            let upTo = max(below, cumulative[bound].flatMap { UInt64(exactly: $0.rounded()) } ?? 0)
            defer { below = upTo }
            return upTo - below
        }
        return .histogram(bounds: bounds, counts: counts, sum: sum)
    }

    private static func line(_ bytes: ArraySlice<UInt8>) -> Line? {
        var rest = bytes
        guard let name = word(&rest) else { return nil }
        var labels: [MetricRecord.Label] = []
        if take("{", &rest) {
            while !take("}", &rest) {
                guard let key = word(&rest), take("=", &rest), let value = quoted(&rest) else { return nil }
                labels.append(MetricRecord.Label(key, value))
                guard take(",", &rest) || rest.first == UInt8(ascii: "}") else { return nil }
            }
        }
        let words = rest.split(maxSplits: 2, whereSeparator: isBlank).map(string)
        guard let value = words.first.flatMap({ Double($0) }),
            words.count == 1 || words.count == 2 && Int64(words[1]) != nil
        else { return nil }
        return Line(name: name, labels: labels.sorted { $0.name < $1.name }, value: value)
    }

    private static func word(_ rest: inout ArraySlice<UInt8>) -> String? {
        let word = rest.drop(while: isBlank).prefix {
            (0x61...0x7A).contains($0 | 0x20) || (0x30...0x3A).contains($0) || $0 == 0x5F
        }
        rest = rest[word.endIndex...]
        return word.isEmpty ? nil : string(word)
    }

    private static func take(_ mark: Unicode.Scalar, _ rest: inout ArraySlice<UInt8>) -> Bool {
        rest = rest.drop(while: isBlank)
        guard rest.first == UInt8(ascii: mark) else { return false }
        rest.removeFirst()
        return true
    }

    private static func quoted(_ rest: inout ArraySlice<UInt8>) -> String? {
        guard take("\"", &rest) else { return nil }
        var value: [UInt8] = []
        while let byte = rest.popFirst() {
            if byte == UInt8(ascii: "\"") { return CombiningMarks.bounded(string(value[...])) }
            let escaped = byte == UInt8(ascii: "\\") ? rest.popFirst() : nil
            value.append(escaped == UInt8(ascii: "n") ? 0x0A : escaped ?? byte)
        }
        return nil
    }

    private static func isBlank(_ byte: UInt8) -> Bool { byte == 0x20 || byte == 0x09 || byte == 0x0D }
    private static func string(_ bytes: ArraySlice<UInt8>) -> String { String(decoding: bytes, as: UTF8.self) }
}
