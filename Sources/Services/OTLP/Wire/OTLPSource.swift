import ApusObservability

/// The resource and the scope that some records of a request share.
struct OTLPSource {
    static let ownScope: String = "apus"
    private static let serviceKey: String = "service.name"
    private static let instanceKey: String = "service.instance.id"

    let origin: TelemetryOrigin
    let namespace: String
    /// The resource attributes, except for the two in `origin`.
    let resource: [TelemetryAttribute]
    /// Whether the resource exceeded its limits.
    let isTruncated: Bool
    var scope: TelemetryScope = TelemetryScope(name: "")

    init(resource message: OTLPMessage?) throws {
        var (identity, others) = ([TelemetryAttribute](), [TelemetryAttribute]())
        // Scan all attributes, because the service and instance may come after the limit of those that are kept.
        try message?.each((1, "attributes")) { pair in
            guard let attribute = try pair.attribute(depth: 0) else { return }
            if attribute.key == Self.serviceKey || attribute.key == Self.instanceKey {
                if identity[key: attribute.key] == nil { identity.append(attribute) }
            } else if others.count <= RecordLimits.maxAttributes {
                others.append(attribute)
            }
        }
        origin = TelemetryOrigin(
            service: MetricName.value(identity[key: Self.serviceKey]?.description ?? "unknown_service"),
            instance: MetricName.value(identity[key: Self.instanceKey]?.description ?? ""))
        namespace = MetricName.value(others[key: "service.namespace"]?.description ?? "")
        resource = others.boundedForSharing
        isTruncated = resource != others
    }

    var isForeign: Bool { scope.name != Self.ownScope }
}
