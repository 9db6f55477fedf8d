import ApusObservability
import ApusPrimitives
package import ApusPromQL
import ApusRuntime
package import Logging

/// Evaluates rules and notifies receivers of their alerts; see docs/guides/operations/alerts.md. Times are Unix milliseconds.
///
/// ```swift
/// let alerts = try AlertService(
///     rules: RuleSet(files: ["rules.yml"]), routing: AlertRouting(file: "alertmanager.yml"), source: store,
///     folder: "data/alerts", logger: logger, record: { try await store.append($0) })
/// try await alerts.run()
/// ```
package final class AlertService: Sendable {
    /// Stores the results of recording rules, the series `ALERTS` and `ALERTS_FOR_STATE`, and stale markers. It is
    /// cancelled if it takes more than ten seconds.
    package typealias Record = @Sendable ([Series]) async throws -> Void
    /// Lists what was changed between two times, in any order. It is cancelled if it takes more than two seconds.
    package typealias Changes = @Sendable (_ from: Int64, _ to: Int64) async throws -> [RecentChange]

    static let stateFile = "alerts.json"
    private static let silencesFile = "silences.json"

    let state: Locked<AlertState>
    let source: any SeriesSource
    let folder: AlertFiles
    let settings: AlertSettings
    let logger: Logger
    let record: Record
    let changes: Changes

    static var now: Int64 { WallClock.system.milliseconds }

    /// - Parameter folder: the directory in which silences and alerts survive a restart; created if missing.
    /// - Throws: `AlertingError` if the directory cannot be used.
    package init(
        rules: RuleSet, routing: AlertRouting = .none, source: any SeriesSource, folder: String,
        settings: AlertSettings = AlertSettings(), logger: Logger, record: @escaping Record,
        changes: @escaping Changes = { _, _ in [] }
    ) throws(AlertingError) {
        let logger: Logger = logger.lateBound
        routing.logWarnings(to: logger)
        let folder = try AlertFiles(path: folder)
        let silences = try folder.read(Self.silencesFile, logger: logger) ?? SilenceList()
        let saved: AlertState.Saved? = try folder.read(Self.stateFile, logger: logger)
        try folder.record([Self.silencesFile, Self.stateFile])
        state = Locked(AlertState(rules, routing: routing, silences: silences, saved: saved, at: Self.now))
        (self.source, self.folder, self.settings, self.logger) = (source, folder, settings, logger)
        (self.record, self.changes) = (record, changes)
    }

    /// The status of all rules, in the order of their files.
    package var rules: [RuleStatus] {
        state.withLock { $0.groups }.flatMap { group in
            group.rules.map {
                RuleStatus(
                    group: group.group.name, origin: $0.rule.origin, name: $0.rule.name, isAlerting: $0.rule.isAlerting,
                    expression: $0.rule.expression, holdMilliseconds: $0.rule.hold, evaluatedAt: $0.evaluatedAt,
                    error: $0.error, alertCount: $0.alerts.count)
            }
        }
    }

    /// The firing alerts, then the pending ones, each newest first.
    package var alerts: [Alert] {
        let state = state.withLock { $0 }
        return state.alerts.map(state.muting(at: Self.now).marked).sorted {
            ($0.state == .firing ? 1 : 0, $0.activeAt) > ($1.state == .firing ? 1 : 0, $1.activeAt)
        }
    }

    /// The last `AlertSettings.maxHistory` alerts that were resolved, newest first. One `id` can occur more than once.
    package var history: [Alert] { state.withLock { $0.history }.reversed() }

    /// All silences, including expired ones, newest first.
    package var silences: [Silence] { state.withLock { $0.silences.all }.reversed() }

    /// The last delivery of each integration since the start, sorted by name.
    package var deliveries: [DeliveryStatus] {
        state.withLock { $0.deliveries }.sorted { $0.key < $1.key }.map(\.value)
    }

    /// Mutes alerts. The silence is on disk when this returns.
    ///
    /// - Parameter startsAt: nil for now.
    /// - Throws: `AlertingError`: `.invalid` if it would mute everything, has ended, or is too long; `.storage`.
    @discardableResult
    package func addSilence(
        _ matchers: AlertMatchers, startsAt: Int64? = nil, endsAt: Int64, createdBy: String, comment: String
    ) async throws(AlertingError) -> Silence {
        var random = SystemRandomNumberGenerator()
        let now = Self.now
        let silence = Silence(
            id: ULID(unixMilliseconds: UInt64(now), using: &random).description, matchers: matchers,
            startsAt: max(now, startsAt ?? now), endsAt: endsAt, createdBy: createdBy, comment: comment)
        try await changeSilences { try $0.add(silence, at: now) }
        logger.notice(
            "silence added", metadata: ["id": "\(silence.id)", "matchers": "\(matchers)", "by": "\(createdBy)"])
        return silence
    }

    /// Ends a silence now, unless it has ended.
    ///
    /// - Throws: `AlertingError`: `.notFound`, `.storage`.
    package func expireSilence(_ id: String, by who: String) async throws(AlertingError) {
        try await changeSilences { try $0.expire(id, by: who, at: Self.now) }
        logger.notice("silence expired", metadata: ["id": "\(id)", "by": "\(who)"])
    }

    private func changeSilences(_ change: @escaping @Sendable (inout SilenceList) throws -> Void)
        async throws(AlertingError)
    {
        try await folder.serially { [self] in
            var silences = state.withLock { $0.silences }
            try change(&silences)
            try folder.write(silences, to: Self.silencesFile)
            state.withLock { [silences] in $0.silences = silences }
        }
    }
}
