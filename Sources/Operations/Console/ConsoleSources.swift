package import ApusAlerting
package import ApusConfig
package import ApusCoordination
package import ApusTelemetryStore

/// The data sources of a console. A source that is nil has no pages.
package struct ConsoleSources: Sendable {
    /// The registry and the locks. The caller runs it.
    package var store: (any CoordinationStore)?
    /// The config center, on `store`. The caller runs it.
    package var config: ConfigManager?
    /// The telemetry store, with which the console receives OTLP and serves queries. The console runs it.
    package var telemetry: TelemetryStore?
    /// The alert service, which evaluates its rules on `telemetry`; see `addAlerts`. The console runs it.
    package var alerts: AlertService?
    /// The program's own pages, changes and settings.
    package var additions: ConsoleAdditions

    package init(
        store: (any CoordinationStore)? = nil, config: ConfigManager? = nil, telemetry: TelemetryStore? = nil,
        additions: ConsoleAdditions = ConsoleAdditions()
    ) {
        (self.store, self.config, self.telemetry, self.additions) = (store, config, telemetry, additions)
    }
}
