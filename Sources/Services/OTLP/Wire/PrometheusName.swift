import ApusObservability

/// The name that Prometheus gives a metric of OpenTelemetry
/// (opentelemetry.io/docs/specs/otel/compatibility/prometheus_and_openmetrics).
struct PrometheusName {
    private static let units: [String: String] = [
        "ns": "nanoseconds", "us": "microseconds", "ms": "milliseconds", "s": "seconds", "min": "minutes", "h": "hours",
        "d": "days", "By": "bytes", "KBy": "kilobytes", "kBy": "kilobytes", "MBy": "megabytes", "GBy": "gigabytes",
        "TBy": "terabytes", "KiBy": "kibibytes", "MiBy": "mebibytes", "GiBy": "gibibytes", "TiBy": "tebibytes",
        "A": "amperes", "Cel": "celsius", "g": "grams", "Hz": "hertz", "J": "joules", "m": "meters", "V": "volts",
        "W": "watts", "%": "percent", "1": "",
    ]
    private static let periods: [String: String] = [
        "s": "second", "m": "minute", "h": "hour", "d": "day", "w": "week", "mo": "month", "y": "year",
    ]
    /// The only units that Apus appends to the names of its own metrics.
    private static let nativeUnits: [String] = ["ns", "us", "ms", "s", "By"]

    /// The name of a metric from another SDK.
    let foreign: String
    /// The name of one of Apus's own metrics, as `/metrics` shows it.
    let native: String
    let unit: String

    init(_ name: String, unit given: String, kind: MetricKind) {
        let suffix: String? = Self.nativeUnits.contains(given) ? Self.units[given] : nil
        native = MetricName.metric(suffix.map { name.contains($0) ? name : "\(name)_\($0)" } ?? name, kind: kind)

        // An annotation such as `{request}` is not a unit.
        let parts: [String] = given.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false).map {
            $0.contains { $0 == "{" || $0 == "}" } ? "" : String($0.filter { $0 != " " })
        }
        let main: [String] = Self.words(Self.units[parts[0]] ?? parts[0])
        var period: [String] = parts.count > 1 ? Self.words(Self.periods[parts[1]] ?? parts[1]) : []
        if !period.isEmpty { period.insert("per", at: 0) }
        unit = (main + period).joined(separator: "_")

        var words: [String] = Self.words(name)
        if !(main.count == 1 && words.contains(main[0])) { words += main }
        words += period
        if let last = kind == .counter ? "total" : kind == .gauge && given == "1" ? "ratio" : nil {
            words = words.filter { $0 != last } + [last]
        }
        foreign = MetricName.metric(words.joined(separator: "_"), kind: .gauge)
    }

    /// Returns the labels for the attributes of a data point or a resource, sorted by name.
    static func labels(_ attributes: [TelemetryAttribute], isHistogram: Bool) -> [MetricRecord.Label] {
        var labels: [MetricRecord.Label] = []
        func add(_ name: String, _ value: String) {
            guard let known = labels.firstIndex(where: { $0.name == name }) else {
                return labels.append(MetricRecord.Label(name, value))
            }
            labels[known].value += ";" + value
        }
        for attribute in attributes.sorted(by: { $0.key < $1.key }) {
            let key: String = MetricName.value(attribute.key)
            let name: String = MetricName.label(key, isHistogram: isHistogram)
            let value: String = MetricName.value(attribute.value.description)
            add(name, value)
            // Prometheus puts `key` before a leading digit or underscore. Queries may use the label without it.
            if name.utf8.first == UInt8(ascii: "_") { add("key" + name, value) }
        }
        return labels.sorted { $0.name < $1.name }
    }

    private static func words(_ text: String) -> [String] {
        text.utf8.split { !(0x30...0x3A).contains($0) && !(0x61...0x7A).contains($0 | 0x20) }
            .map { String(decoding: $0, as: UTF8.self) }
    }
}
