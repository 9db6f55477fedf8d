public import ApusAlerting
public import ApusConfig
public import ApusCoordination
public import ApusTelemetryStore

/// The data sources of a console. A source that is nil has no pages.
public struct ConsoleSources: Sendable {
    /// The registry and the locks. The caller runs it.
    public var store: (any CoordinationStore)?
    /// The config center, on `store`. The caller runs it.
    public var config: ConfigManager?
    /// The telemetry store, with which the console receives OTLP and serves queries. The console runs it.
    public var telemetry: TelemetryStore?
    /// The alert service, which evaluates its rules on `telemetry`; see `addAlerts`. The console runs it.
    public var alerts: AlertService?
    /// The program's own pages, changes and settings.
    public var additions: ConsoleAdditions

    public init(
        store: (any CoordinationStore)? = nil, config: ConfigManager? = nil, telemetry: TelemetryStore? = nil,
        additions: ConsoleAdditions = ConsoleAdditions()
    ) {
        (self.store, self.config, self.telemetry, self.additions) = (store, config, telemetry, additions)
    }
}
