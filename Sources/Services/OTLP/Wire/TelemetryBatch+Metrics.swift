import ApusObservability

extension TelemetryBatch {
    private static let cumulative: UInt64 = 2
    private static let maxBuckets = OTLPMessage.maxNumbers - 2
    private static let unitWords = [
        "s": "seconds", "ms": "milliseconds", "us": "microseconds", "ns": "nanoseconds", "By": "bytes",
    ]

    mutating func add(metric: OTLPMessage, of origin: TelemetryOrigin) throws {
        var name = MetricName.value(try metric.string((1, "name")) ?? "")
        if let unit = Self.unitWords[try metric.string((3, "unit")) ?? ""], !name.contains(unit) { name += "_\(unit)" }
        let help = MetricName.value(try metric.string((2, "description")) ?? "")
        func add(_ data: OTLPMessage, as kind: MetricKind?) throws {
            let name = MetricName.metric(name, kind: kind ?? .gauge)
            try data.each((1, "dataPoints")) { point in
                try checkRoom()
                guard let kind, let value = try Self.value(of: point, kind) else { return unsupported += 1 }
                let isHistogram = kind == .recorder
                metrics.append(
                    MetricRecord(
                        origin: origin, name: name, help: help,
                        labels: MetricLabels(
                            try point.attributes(isHistogram ? 9 : 7).map { (MetricName.value($0.key), "\($0.value)") },
                            isHistogram: isHistogram
                        ).pairs, value: value, startUnixNanoseconds: try point.time((2, "startTimeUnixNano")),
                        unixNanoseconds: try point.time((3, "timeUnixNano")),
                        exemplars: isHistogram ? try Self.exemplars(of: point) : []))
            }
        }
        func isCumulative(_ data: OTLPMessage) throws -> Bool {
            try data.integer((2, "aggregationTemporality")) == Self.cumulative
        }
        if let gauge = try metric.message((5, "gauge")) {
            try add(gauge, as: .gauge)
        } else if let sum = try metric.message((7, "sum")) {
            let kind: MetricKind = try sum.integer((3, "isMonotonic")) == 1 ? .counter : .gauge
            try add(sum, as: try isCumulative(sum) ? kind : nil)
        } else if let histogram = try metric.message((9, "histogram")) {
            try add(histogram, as: try isCumulative(histogram) ? .recorder : nil)
        } else if let other = try metric.message((10, "exponentialHistogram")) ?? metric.message((11, "summary")) {
            try add(other, as: nil)
        }
    }

    private static func number(of point: OTLPMessage, double number: Int) throws -> Double? {
        try point.double((number, "asDouble")) ?? point.integer((6, "asInt")).map { Double(Int64(bitPattern: $0)) }
    }

    private static func value(of point: OTLPMessage, _ kind: MetricKind) throws -> MetricRecord.Value? {
        guard kind == .recorder else {
            return try number(of: point, double: 4).map { kind == .counter ? .counter($0) : .gauge($0) }
        }
        var counts = try point.integers((6, "bucketCounts"))
        if counts.isEmpty { counts = [try point.integer((4, "count")) ?? 0] }
        let bounds = try point.doubles((7, "explicitBounds"))
        guard counts.count == bounds.count + 1, bounds.count <= maxBuckets, bounds.allSatisfy(\.isFinite),
            zip(bounds, bounds.dropFirst()).allSatisfy({ $0 < $1 })
        else { return nil }
        return .histogram(bounds: bounds, counts: counts, sum: try point.double((5, "sum")) ?? 0)
    }

    private static func exemplars(of point: OTLPMessage) throws -> [MetricRecord.Exemplar] {
        var all: [MetricRecord.Exemplar] = []
        try point.each((8, "exemplars")) { one in
            guard all.count <= maxBuckets, let trace = try one.traceID(5), let value = try number(of: one, double: 3)
            else { return }
            all.append(
                MetricRecord.Exemplar(
                    value: value, unixNanoseconds: try one.time((2, "timeUnixNano")), traceID: trace,
                    spanID: try one.spanID((4, "spanId"))))
        }
        return all
    }
}
