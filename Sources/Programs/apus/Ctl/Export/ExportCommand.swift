import ApusCoordination
import ApusHosting
import ApusKV
import ApusText
import ArgumentParser
import Logging
import ServiceLifecycle

struct ExportCommand: StoreLeaf {
    static let configuration = CommandConfiguration(
        commandName: "export", abstract: "Write the registered services as upstreams of nginx or backends of HAProxy.",
        discussion: """
            The service "order" becomes "apus-order", with its available instances as servers.

              apus ctl export nginx order --watch \\
                  --output /etc/nginx/conf.d/apus.conf \\
                  --check 'nginx -t -q' --reload 'nginx -s reload'
            """)

    @Argument(help: "The proxy.") var proxy: ProxyKind
    @Argument(help: "Services to export, even without an instance; all by default.") var services: [String] = []
    @Option(help: .init("Replace this file instead of printing.", valueName: "file")) var output: String?
    @Flag(help: "Keep the file current until Ctrl-C or SIGTERM.") var watch = false
    @Option(
        help: .init(
            "Shell command that tests the new file; if it fails, the old one is restored.", valueName: "command"))
    var check: String?
    @Option(help: .init("Shell command that makes the proxy read the new file.", valueName: "command")) var reload:
        String?
    @Option(help: "Minimum time between reloads.") var interval = "1s"
    @Option(
        name: .customLong("directive"),
        help: .init("A line for each block, such as 'least_conn;'. Repeatable.", valueName: "line"))
    var directives: [String] = []
    @OptionGroup(title: "Global options") var global: GlobalOptions

    func run(_ session: CtlStoreSession) async throws {
        let interval = try checkArguments()
        let logger = Logger(label: "apus.export") { StreamLogHandler.standardError(label: $0) }
        let store: any CoordinationStore & Service = session.store
        let directory = ServiceDirectory(store: store, selfPreservation: SelfPreservation(), logger: logger)
        let exporter = ProxyExporter(
            upstreams: UpstreamBuilder(directory: directory, services: services, logger: logger), proxy: proxy,
            directives: directives, file: try output.map { try UpstreamFile(path: $0, check: check, reload: reload) },
            logger: logger)
        guard watch else {
            try await checkAccess(to: store)
            return try await run(exporter, store: store, directory: directory, interval: interval)
        }
        try await HangupSignal.handling(logger: logger) {
            try await run(exporter, store: store, directory: directory, interval: interval)
        }
    }

    private func run(_ exporter: ProxyExporter, store: any Service, directory: ServiceDirectory, interval: Duration)
        async throws
    {
        try await withThrowingTaskGroup { group in
            group.addTask { try await store.run() }
            group.addTask { try await export(with: exporter, from: directory, interval: interval) }
            defer { group.cancelAll() }
            try await group.next()
        }
    }

    /// Stops the directory before the store, because the directory would otherwise report an outage.
    private func export(with exporter: ProxyExporter, from directory: ServiceDirectory, interval: Duration) async throws
    {
        try await withThrowingTaskGroup { group in
            if watch {
                let signals = InterruptSignals()
                group.addTask { try await signals.wait() }
            }
            group.addTask { try await directory.run() }
            group.addTask { [watch] in
                var exporter = exporter
                try await watch ? exporter.follow(atMostEvery: interval) : exporter.export()
            }
            defer { group.cancelAll() }
            try await group.next()
        }
    }

    /// - Returns: the interval.
    private func checkArguments() throws -> Duration {
        if watch, output == nil || reload == nil {
            throw CtlFailure.arguments(
                "--watch needs --output FILE and --reload COMMAND, such as 'systemctl reload \(proxy)'")
        }
        if output == nil, check != nil || reload != nil {
            throw CtlFailure.arguments("--check and --reload need --output")
        }
        if let name = services.first(where: { $0.isEmpty || $0.contains("/") }) {
            throw CtlFailure.arguments("'\(name)' is not the name of a service")
        }
        guard let duration = GoDuration.parse(interval), duration > .zero else {
            throw CtlFailure.arguments("--interval: '\(interval)' is not a duration such as 1s or 300ms")
        }
        return duration
    }

    /// A single export must fail if the store is unavailable, whereas the directory would wait forever.
    private func checkAccess(to store: any CoordinationStore) async throws {
        do {
            _ = try await store.range(RangeRequest(.prefix(ServiceInstance.keyPrefix), countOnly: true))
        } catch let error as CoordinationError {
            throw error.cause ?? error
        }
    }
}
