/// The library that made a span or a log record: OpenTelemetry's instrumentation scope.
public struct TelemetryScope: Hashable, Sendable {
    /// Such as `opentelemetry.instrumentation.flask`. Empty if the sender named none.
    public var name: String
    public var version: String
    public var attributes: [TelemetryAttribute]

    public init(name: String, version: String = "", attributes: [TelemetryAttribute] = []) {
        self.name = name
        self.version = version
        self.attributes = attributes
    }
}
