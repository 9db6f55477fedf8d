import ApusCoordination
import ApusHosting
import ApusRPC
import Hummingbird
import Logging
import ServiceLifecycle

/// The sections for a console's sources, with their access checks.
struct ConsolePages {
    private(set) var services: [any Service] = []
    let gate: Gate
    private let sections: [any ConsoleSection]
    private let hostNames: Set<String>

    init(_ sources: ConsoleSources, settings: ConsoleSettings, logger: Logger) {
        let additions = sources.additions
        gate = Gate(settings: settings, config: sources.config)
        hostNames = settings.hostNames.union([settings.host])
        let timeline = AuditTimeline(sources, logger: logger)
        let directory: ServiceDirectory? = sources.store.map { ServiceDirectory(store: $0, logger: logger) }
        var sections: [any ConsoleSection] = []
        if let telemetry = sources.telemetry {
            var runs: RunClient?
            var events: EventClient?
            if let store = sources.store, let directory {
                let client = ServiceClient(directory: directory, settings: additions.clientSettings, logger: logger)
                runs = RunClient(store: store, directory: directory, client: client)
                events = EventClient(store: store, directory: directory, client: client)
            }
            sections += [
                OverviewSection(telemetry: telemetry, alerts: sources.alerts, listsRuns: runs != nil),
                RoutesSection(telemetry: telemetry, timeline: timeline),
                TracesSection(telemetry: telemetry, timeline: timeline), LogsSection(telemetry: telemetry),
                MetricsSection(telemetry: telemetry), RunsSection(telemetry: telemetry, client: runs),
                QueuesSection(telemetry: telemetry, events: events),
            ]
            if let alerts = sources.alerts {
                sections.insert(
                    AlertsSection(alerts: alerts, telemetry: telemetry, timeline: timeline, listsRuns: runs != nil),
                    at: 1)
            }
        }
        if let store = sources.store, let directory {
            services = [directory]
            sections.append(InstancesSection(directory: directory))
            sections.append(PartitionsSection(store: store, directory: directory, telemetry: sources.telemetry))
            if let history = LiveSettingsHistory(sources, logger: logger) {
                sections.append(SettingsSection(declared: additions.settings, history: history))
            }
            sections.append(LocksSection(store: store, consulLocks: settings.consulLocks))
        }
        self.sections = sections + [ChangesSection(timeline: timeline)] + additions.sections
    }

    /// Uses a separate group, because programs post to the other routes without an `Origin`.
    func addRoutes(to router: Router<ServiceContext>) {
        let group = router.group().add(middleware: BrowserGuard(hostNames: hostNames))
        let routes = PageRoutes(router: group, layout: PageLayout(tabs: sections.map(\.tab)), gate: gate)
        for section in sections { section.addRoutes(to: routes) }
        SignIn(gate: gate).addRoutes(to: routes)
        routes.addHomeAndAssets()
    }
}

extension AuditTimeline {
    init(_ sources: ConsoleSources, logger: Logger) {
        let own: [(any AuditSource)?] = [
            LiveSettingsHistory(sources, logger: logger), sources.config.map(FileHistory.init),
            sources.alerts.map(SilenceHistory.init),
            sources.telemetry == nil ? nil : sources.store.map(RunActionLog.init),
        ]
        self.init(sources: own.compactMap(\.self) + sources.additions.auditSources)
    }
}

extension LiveSettingsHistory {
    init?(_ sources: ConsoleSources, logger: Logger) {
        guard let store = sources.store, let config = sources.config else { return nil }
        self.init(store: store, config: config, declared: sources.additions.settings, logger: logger)
    }
}
