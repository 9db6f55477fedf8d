import ApusConsistency
public import ApusCoordination
import ApusKV
import ApusObservability
import ApusPrimitives
import ApusResilience
import ApusRuntime
import ApusSiteHealth
public import Logging
public import ServiceLifecycle

/// The server through which other sites and operators reach this site. It serves health probes, failover drills and the
/// application's exposed methods, and replicates the settings and the service registry.
///
/// A site may have several endpoints that share one store, each in a process with a running `SiteNetwork`. The site is
/// alive while any of them is.
public final class SiteEndpoint: Service {
    struct StoredDrill: Codable {
        var drill: SiteDrill
        var microseconds: Int64
    }

    struct State {
        var report: (value: SiteReport, asked: MonotonicTime)?
        var drill: StoredDrill?
        /// The number of times that an operator has started or ended a failover drill through this endpoint. A read of
        /// the stored drill is discarded as outdated if this count changed during the read.
        var drillChanges = 0
        var knowsDrill = false
        var lastReady: MonotonicTime?
    }

    /// The timeout for the `report` closure, which checks this site's health. It is also the maximum age of the
    /// closure's last result: with an older result, the site counts as not ready.
    private static let reportTimeout = Duration.seconds(5)

    let network: SiteNetwork
    let endpoint: SiteEndpointID
    let store: any CoordinationStore
    let settings: SettingsMirror?
    let registry: RegistryMirror?
    let reports: ReportCache
    let state = Locked(State())
    private let exposed: [SiteMethod]
    private let logger: Logger
    private let report: @Sendable () async -> SiteReport

    /// - Parameters:
    ///   - index: Which of the local site's `Site.links` addresses to listen on, counted from 0.
    ///   - store: The local site's store. The endpoint copies the other sites' settings into this store. The endpoint
    ///     also keeps its own data there, under the key prefix `apus/sites/`.
    ///   - report: The site's health check. It is called about twice a second.
    public init(
        _ network: SiteNetwork, index: Int = 0, store: any CoordinationStore, exposing: [SiteMethod],
        mirroring: SiteMirror = SiteMirror(), logger: Logger, report: @escaping @Sendable () async -> SiteReport
    ) {
        let site = network.local ?? ""
        (self.network, self.store, exposed, self.logger, self.report) = (
            network, store, exposing, logger.lateBound, report
        )
        endpoint = SiteEndpointID(site: site, index: index)
        settings =
            mirroring.namespaces.isEmpty
            ? nil : SettingsMirror(mirroring.namespaces, site: site, network: network, store: store)
        registry = mirroring.registry ? RegistryMirror(network: network, store: store) : nil
        reports = ReportCache(site: site, network: network, store: store)
    }

    /// Serves until graceful shutdown or cancellation.
    ///
    /// - Throws: `SiteError`, with `.cannotListen`, or with `.invalidRequest` if the `SiteMap` has no address for this
    ///   endpoint.
    public func run() async throws {
        let links = try network.map.site(named: endpoint.site).links
        guard links.indices.contains(endpoint.index) else {
            throw SiteError(
                .invalidRequest,
                "the site \(endpoint.site) has no link with the index \(endpoint.index); it has \(links.count) links")
        }
        let address = SiteAddress(
            host: network.settings.listenHost ?? links[endpoint.index].host, port: links[endpoint.index].port)
        let methods = Dictionary((ownMethods + exposed).map { ($0.name, $0) }) { first, _ in first }
        let listener = LinkListener(endpoint: endpoint, key: network.map.key, logger: logger) { [self] name, input in
            try await handle(name, input, among: methods)
        }
        defer { network.announce(nil, drill: state.withLock { $0.drill?.drill }, of: endpoint) }
        try await runUntilShutdown { [self] in
            // Load the stored failover drill first, so that a restart does not end a simulated outage early.
            try? await readDrill()
            announce()
            try await withThrowingDiscardingTaskGroup { group in
                group.addTask { try await listener.run(at: address) }
                group.addTask { [self] in await settings?.run() }
                group.addTask { [self] in await registry?.run() }
                group.addTask { [self] in await reports.run() }
                group.addTask { [self] in await recordMetrics() }
                for prefix in watchedPrefixes { group.addTask { [self] in await watch(prefix) } }
                group.addTask { [self] in await network.repeating("checking the site's health", refreshReport) }
                let interval: Duration = network.settings.interval / 2
                // `announce` reports the site as not ready once the last health check is too old. It runs in its own
                // task, so that it still does so when the health check hangs.
                group.addTask { [self] in await network.repeating("updating the heartbeat", every: interval, announce) }
                group.addTask { [self] in
                    await network.repeatingWhileActive("reading the drill", every: interval) {
                        try await readDrill()
                        announce()
                    }
                }
            }
        }
    }

    /// The site's latest health report, plus the progress of replicating the settings and the service registry.
    var currentReport: SiteReport {
        let (last, knowsDrill) = state.withLock { ($0.report, $0.knowsDrill) }
        var report = last?.value ?? SiteReport(isReady: false)
        let age = last.map { network.time.now() - $0.asked } ?? .zero
        report.isReady = report.isReady && knowsDrill && age < Self.reportTimeout
        // Each peer's replication lag (`$0.age`) was measured when the report was made. Add the time since then.
        for copy in report.copies.indices {
            report.copies[copy].peers = report.copies[copy].peers.map {
                .init(name: $0.name, age: $0.age.map { $0 + age })
            }
        }
        report.copies += [settings?.progress, registry?.progress].compactMap(\.self)
        return report
    }

    func begin(_ drill: SiteDrill?) async throws {
        let current = state.withLock { $0.drill }
        let stored =
            current?.drill == drill ? current : drill.map { StoredDrill(drill: $0, microseconds: network.microseconds) }
        if let stored {
            try await store.put(drillKey, ConfigLayout.encode(stored))
        } else {
            try await store.delete(drillKey)
        }
        state.withLock { ($0.drill, $0.drillChanges) = (stored, $0.drillChanges + 1) }
        announce()
        logger.notice(drill.map { "started the drill '\($0.rawValue)'" } ?? "ended the drill")
    }

    /// The store key of the current drill (a failure or drain of this site that an operator simulates). The key
    /// includes the site's name, so that restoring another site's backup here does not start that site's drill.
    private var drillKey: Bytes { Bytes("apus/sites/drills/\(endpoint.site)") }

    private var watchedPrefixes: [Bytes] {
        var prefixes: [Bytes] = ["apus/sites/"]
        if registry != nil { prefixes.append(ServiceInstance.keyPrefix) }
        return prefixes + (settings?.prefixes ?? [])
    }

    /// Watches the keys under `prefix`, and records each change as activity, which resumes paused replication. A broken
    /// watch also counts as activity, because it may have missed a change.
    private func watch(_ prefix: Bytes) async {
        try? await PrefixFollower(store: store, prefix: prefix, time: network.time).run { [self] update in
            if case .changed(let events, _) = update, events.isEmpty { return }
            if case .away = update { settings?.noteBrokenWatch() }
            network.activity.record()
        }
    }

    private func readDrill() async throws {
        let drillChanges = state.withLock { $0.drillChanges }
        let found = try await Deadline.within(StorePrefixCache.timeout) { try await store.get(drillKey) }
        let drill: StoredDrill? = found.flatMap { ConfigLayout.decode($0.value) }
        state.withLock { if $0.drillChanges == drillChanges { ($0.drill, $0.knowsDrill) = (drill, true) } }
    }

    private func refreshReport() async throws {
        let asked = network.time.now()
        var value = try await Deadline.within(Self.reportTimeout, report)
        value.load = value.load.isNaN ? 0 : min(max(value.load, 0), 1)
        state.withLock { $0.report = (value, asked) }
        if value.copies.contains(where: { $0.uncopiedCount > 0 }) { network.activity.record() }
        announce()
    }

    private func announce() {
        let (report, now) = (currentReport, network.time.now())
        let (isReady, drill) = state.withLock { state in
            if report.isReady { state.lastReady = now }
            // Stay ready for `timing.hold` after a good check, so one failed check does not divert the site's traffic.
            return (state.lastReady.map { now - $0 <= network.settings.timing.hold } ?? false, state.drill?.drill)
        }
        network.announce(
            SiteEndpointState(isReady: isReady, isDraining: drill == .drain, load: report.load), drill: drill,
            of: endpoint)
    }
}
