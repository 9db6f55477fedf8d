import ApusObservability
import ApusPrimitives
import ApusPromQL

/// The identity of a stream: one series of a counter or a gauge, or all series of one histogram.
struct StreamKey: Hashable, Sendable {
    static let maximumLabelBytes = 4096
    static let maximumLabels = 64
    static let maximumBounds = 200

    /// The labels, including the name of the metric, `job` and `instance`.
    let labels: Labels
    /// The bucket bounds of a histogram, without the infinite one.
    var bounds: [Double]?
    /// Whether it ends when its process falls silent, unlike `up` and the results of recording rules.
    var isOfProcess = false
    /// The `service.name` if the `job` also has a namespace, and otherwise empty.
    var serviceInNamespace: String = ""
    var isExponential: Bool = false

    func hash(into hasher: inout Hasher) { hasher.combine(labels) }

    var width: Int { bounds.map { $0.count + 2 } ?? 1 }
    /// The `service.name`, which is the `job` without a namespace.
    var service: String { serviceInNamespace.isEmpty ? labels["job"] : serviceInNamespace }
    var origin: TelemetryOrigin { TelemetryOrigin(service: labels["job"], instance: labels["instance"]) }

    var isWithinBounds: Bool {
        let bounds = isExponential ? [] : bounds ?? []
        return !labels.name.isEmpty && labels.pairs.count <= Self.maximumLabels && bounds.count <= Self.maximumBounds
            && labels.pairs.reduce(0) { $0 + $1.name.utf8.count + $1.value.utf8.count } <= Self.maximumLabelBytes
            && bounds.allSatisfy(\.isFinite) && zip(bounds, bounds.dropFirst()).allSatisfy { $0 < $1 }
    }

    /// The series that Prometheus shows for it, each with the columns whose sum it is.
    var series: [(labels: Labels, columns: Range<Int>)] {
        guard let bounds else { return [(labels, 0..<1)] }
        func named(_ suffix: String, bound: String = "") -> Labels {
            var result = labels
            result[Labels.metricName] += suffix
            result["le"] = bound
            return result
        }
        // A scraped histogram keeps the target's spellings of its bounds in `le`.
        let spelled: [String] = labels["le"].split(separator: ",").map(String.init)
        let texts: [String] = spelled.count == bounds.count + 1 ? spelled : bounds.map(\.boundText) + ["+Inf"]
        return texts.enumerated().map { (named("_bucket", bound: $1), 0..<$0 + 1) }
            + [(named("_count"), 0..<texts.count), (named("_sum"), texts.count..<width)]
    }

    func write(to writer: inout ByteWriter) {
        let hasNamespace: Bool = !serviceInNamespace.isEmpty
        let flags: UInt8 = (isOfProcess ? 1 : 0) | (hasNamespace ? 2 : 0)
        writer.write(raw: [flags, isExponential ? 2 : bounds == nil ? 0 : 1])
        writer.writeList(isExponential ? [] : bounds ?? []) { $0.write($1.bitPattern) }
        for labels in hasNamespace ? [labels, ["job": serviceInNamespace]] : [labels] {
            writer.writeList(labels.pairs) { writer, pair in
                writer.write(pair.name)
                writer.write(pair.value)
            }
        }
    }
}

extension StreamKey {
    /// As in Prometheus, a label whose name is taken gets the prefix `exported_`.
    init(_ record: MetricRecord) {
        var bounds: [Double]?
        if case .histogram(let given, _, _) = record.value {
            bounds = record.isExponential ? ExponentialGrid.bounds : given
        }
        let job: String = record.origin.job(in: record.namespace)
        var values = [Labels.metricName: record.name, "job": job, "instance": record.origin.instance]
        for label in record.labels.prefix(Self.maximumLabels + 1) {
            let isTaken = values[label.name] != nil || bounds != nil && label.name == "le"
            values[isTaken ? "exported_\(label.name)" : label.name] = label.value
        }
        self.init(labels: Labels(values), bounds: bounds, isOfProcess: !record.isUp)
        isExponential = record.isExponential
        if !record.namespace.isEmpty { serviceInNamespace = record.origin.service }
    }

    init(from reader: inout ByteReader) throws {
        let flags = Array(try reader.read(raw: 2))
        let bounds = try reader.readList { Double(bitPattern: try $0.read()) }
        func readLabels() throws -> Labels {
            let pairs = try reader.readList { try ($0.readString(), $0.readString()) }
            return Labels(Dictionary(pairs) { first, _ in first })
        }
        try self.init(
            labels: readLabels(), bounds: flags[1] == 2 ? ExponentialGrid.bounds : flags[1] == 1 ? bounds : nil,
            isOfProcess: flags[0] & 1 != 0, serviceInNamespace: flags[0] & 2 != 0 ? readLabels()["job"] : "",
            isExponential: flags[1] == 2)
    }
}

extension TelemetryOrigin {
    /// Returns Prometheus's `job` for the service in a `service.namespace`, which may be empty.
    func job(in namespace: String) -> String { namespace.isEmpty ? service : "\(namespace)/\(service)" }
}

extension MetricRecord {
    /// Whether this is the `up` metric that a scraper reports for its target.
    var isUp: Bool { name == "up" && labels.isEmpty }

    var row: SampleRow {
        let values =
            switch value {
            case .counter(let value), .gauge(let value): [value]
            case .histogram(_, let counts, let sum): counts.map { Double($0) } + [sum]
            }
        return SampleRow(time: unixNanoseconds / 1_000_000, values: values)
    }
}
