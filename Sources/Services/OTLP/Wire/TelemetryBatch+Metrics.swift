import ApusObservability

extension TelemetryBatch {
    /// The maximum total size of the label names and values of `target_info`, which is less than a store accepts.
    private static let maxTargetInfoBytes: Int = 3072
    private static let maxTargetInfoLabels: Int = 60

    /// - Parameter scopeOfMetric: for each metric name, the first scope of the resource that used it. Series of later
    ///   scopes get scope labels, because they would otherwise collide.
    mutating func add(metric: OTLPMessage, of source: OTLPSource, scopeOfMetric: inout [String: TelemetryScope]) throws
    {
        guard let data = try OTLPMetricData(metric) else { return unsupported += 1 }
        let given: String = MetricName.value(try metric.string((1, "name")) ?? "")
        let name = PrometheusName(given, unit: MetricName.value(try metric.string((3, "unit")) ?? ""), kind: data.kind)
        var common = MetricRecord(
            origin: source.origin, name: source.isForeign ? name.foreign : name.native,
            help: MetricName.value(try metric.string((2, "description")) ?? ""), value: .gauge(0), unixNanoseconds: 0)
        common.unit = name.unit
        common.isDelta = data.isDelta
        common.isExponential = data.form == .exponential
        common.isForeign = source.isForeign
        common.namespace = source.isForeign ? source.namespace : ""

        var scope: [TelemetryAttribute] = []
        if let first = scopeOfMetric[common.name], first != source.scope {
            scope = [.init("otel_scope_name", source.scope.name), .init("otel_scope_version", source.scope.version)]
            scope += source.scope.attributes.map { TelemetryAttribute("otel_scope_" + $0.key, $0.value) }
        } else {
            scopeOfMetric[common.name] = source.scope
        }

        try data.eachPoint { point in
            try checkRoom()
            var record: MetricRecord = common
            record.isStale = try data.isStale(point)
            guard !given.isEmpty, let value = try data.value(of: point, isStale: record.isStale) else {
                return unsupported += 1
            }
            let attributes: [TelemetryAttribute] = try data.attributes(of: point) + scope
            if attributes.contains(where: \.isTooLongForLabel) { truncated += 1 }
            record.value = value
            record.labels = PrometheusName.labels(attributes, isHistogram: data.isHistogram)
            record.startUnixNanoseconds = try point.time((2, "startTimeUnixNano"))
            record.unixNanoseconds = try point.time((3, "timeUnixNano"))
            record.exemplars = try data.exemplars(of: point)
            if data.form == .summary { try add(summary: point, count: record) } else { metrics.append(record) }
        }
    }

    /// Adds the series `target_info`, whose labels are the attributes of the resource, if it has any.
    mutating func addTargetInfo(of source: OTLPSource, forMetricsFrom first: Int) {
        guard
            let latest = metrics[first...].filter({ !$0.isStale }).max(by: { $0.unixNanoseconds < $1.unixNanoseconds })
        else { return }
        let attributes = source.resource.filter { $0.key != "service.namespace" || !latest.isForeign }
        let all: [MetricRecord.Label] = PrometheusName.labels(attributes, isHistogram: false)
        guard !all.isEmpty else { return }
        // Short attributes, which queries use, take precedence over long ones such as command lines.
        var left: Int = Self.maxTargetInfoBytes
        let kept = all.sorted { $0.value.utf8.count < $1.value.utf8.count }.prefix(Self.maxTargetInfoLabels).prefix {
            left -= $0.name.utf8.count + $0.value.utf8.count
            return left >= 0
        }
        if kept.count < all.count { truncated += 1 }
        var info = MetricRecord(
            origin: source.origin, name: "target_info", help: "The resource attributes of the process.",
            labels: kept.sorted { $0.name < $1.name }, value: .gauge(1), unixNanoseconds: latest.unixNanoseconds)
        info.isForeign = latest.isForeign
        info.namespace = latest.namespace
        info.isAuxiliary = true
        metrics.append(info)
    }

    private mutating func add(summary point: OTLPMessage, count: MetricRecord) throws {
        var record: MetricRecord = count
        record.summaryName = count.name
        record.name = count.name + "_count"
        metrics.append(record)
        record.isAuxiliary = true
        record.name = count.name + "_sum"
        record.value = .counter(try point.double((5, "sum")) ?? 0)
        metrics.append(record)
        record.name = count.name
        let labels = count.labels.map { $0.name == "quantile" ? MetricRecord.Label("exported_quantile", $0.value) : $0 }
        try point.each((6, "quantileValues")) { quantile in
            try checkRoom()
            let share: String = MetricName.number(try quantile.double((1, "quantile")) ?? 0)
            record.labels = (labels + [MetricRecord.Label("quantile", share)]).sorted { $0.name < $1.name }
            record.value = .gauge(try quantile.double((2, "value")) ?? 0)
            metrics.append(record)
        }
    }
}

extension TelemetryAttribute {
    fileprivate var isTooLongForLabel: Bool {
        guard case .string(let text) = value else { return false }
        return MetricName.value(text).utf8.count < text.utf8.count
    }
}
