package import ApusAlerting
import ApusConfig
import ApusObservability
import ApusPromQL
import ApusTelemetryStore
import Foundation
package import Logging

extension ConsoleSources {
    /// Sets `alerts` to a service on `telemetry` whose alerts list the preceding changes. Set the other sources first.
    ///
    /// - Parameter folder: the directory in which silences and active alerts survive a restart.
    /// - Throws: `AlertingError`; `ConsoleError` without `telemetry`.
    package mutating func addAlerts(
        rules: RuleSet, routing: AlertRouting = .none, folder: String, settings: AlertSettings = AlertSettings(),
        logger: Logger
    ) throws {
        guard let telemetry else { throw ConsoleError("alerts need a console with telemetry") }
        var settings: AlertSettings = settings
        settings.promQLVersion = telemetry.queryEngine.version
        let timeline = AuditTimeline(self, logger: logger.lateBound)
        alerts = try AlertService(
            rules: rules, routing: routing, source: telemetry, folder: folder, settings: settings, logger: logger,
            record: { telemetry.append($0) },
            changes: { [config] from, to in
                await timeline.entries(within: .milliseconds(1500)).entries
                    .filter { from <= $0.time.unixMilliseconds && $0.time.unixMilliseconds <= to }
                    .map { RecentChange($0, anybody: config?.access(token: nil)) }
            })
    }
}

extension RecentChange {
    /// Notifications leave the console, so they omit the values of protected namespaces.
    fileprivate init(_ entry: AuditEntry, anybody: ConfigAccess?) {
        var what = "\(entry.action) \(entry.subject)"
        if entry.namespace.map({ anybody?.may(.read, in: $0) ?? false }) ?? true, let new = entry.new {
            what += (entry.old.map { " from \($0.shortened(to: 100))" } ?? "") + " to \(new.shortened(to: 100))"
        }
        self.init(
            time: entry.time.unixMilliseconds, who: entry.author, what: what, link: entry.link ?? ChangesSection.path)
    }
}
