import ApusCoordination
import ApusEdge
import ApusEtcd
import ApusHosting
import ApusObservability
import ApusPrimitives
import ArgumentParser
import Foundation
import Logging
import ServiceLifecycle

extension EdgeCommand {
    struct Node: AsyncParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Run an edge node.")
        private static let usual = EdgeNode.Settings()

        @Option(help: ArgumentHelp("From `apus edge enroll node`.", valueName: "file")) var credential: String
        @OptionGroup var above: CenterList
        @Option(help: ArgumentHelp("Where devices connect; port 0 picks a free one.", valueName: "host:port"))
        var listen = usual.listen
        @Option(help: ArgumentHelp("For the queue, the settings and the models.", valueName: "folder"))
        var dataDir = "edge-node"
        @Option(help: "The bound of the queue of reports.") var queueBytes = usual.uplink.maxQueueBytes
        @Option(help: "What a full queue does: refuse, or drop-oldest.") var overflow = usual.uplink.overflow.rawValue
        @Option(help: "The bound of the cache.") var cacheBytes = usual.uplink.maxCacheBytes
        @Option(help: "How often devices ask for changes.") var syncInterval = EdgeSpan(usual.syncInterval)
        @OptionGroup var admin: AdminOptions

        func run() async throws {
            var settings = Self.usual
            guard let overflow = QueueOverflow(rawValue: overflow) else {
                throw ValidationError("--overflow: '\(overflow)' is not refuse or drop-oldest")
            }
            (settings.listen, settings.syncInterval, settings.uplink.overflow) = (listen, syncInterval.value, overflow)
            (settings.uplink.maxQueueBytes, settings.uplink.maxCacheBytes) = (queueBytes, cacheBytes)
            let key = try EdgeCredential(contentsOf: credential)
            let logger = EdgeCommand.startLogging("edge", instance: key.name)
            let node = try EdgeNode(
                centers: above.addresses, credential: key, folder: dataDir,
                settings: settings, logger: logger)
            let services = admin.surrounding(
                [ReloadHandler(needingRestart: [credential]), node], name: "edge", logger: logger
            ) { _ = try await node.port }
            try await EdgeCommand.serve(services, as: "edge node", at: listen, logger: logger) { try await node.port }
        }
    }

    struct Center: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Run a center: alone on a folder, or with others on a control plane.")
        private static let usual = CenterSettings()

        @Option(help: ArgumentHelp("From `apus edge keys`.", valueName: "file")) var credential = "center.key"
        @Option(
            help: ArgumentHelp("Where nodes and operators connect; port 0 picks a free one.", valueName: "host:port"))
        var listen = usual.listen
        @Option(help: ArgumentHelp("Its own store, without --endpoints (edge-center).", valueName: "folder"))
        var dataDir: String?
        @Option(help: "Of the fleet's keys in the store.") var prefix = usual.prefix
        @Option(help: "How often nodes send their health and ask for changes.")
        var syncInterval = EdgeSpan(usual.syncInterval)
        @Option(help: "New connections a second.") var admissionRate = usual.admissionRate
        @Option(help: "Connections at one time.") var maxNodes = usual.maxNodes
        @Option(help: "How long a value is fresh, in all tiers.") var ttl = EdgeSpan(usual.readPolicy.ttl)
        @Option(help: "How long it is served after that when no fresh one can be had.")
        var maxStale = EdgeSpan(usual.readPolicy.maxStale)
        @Option(help: "The most bytes of reports that the store keeps.") var reportBytes = usual.maxReportBytes
        @OptionGroup var admin: AdminOptions
        @OptionGroup(title: "Control plane (only with --endpoints or APUS_ENDPOINTS)") var connection: GlobalOptions

        func run() async throws {
            guard dataDir == nil || connection.endpoints == nil else {
                throw ValidationError("--data-dir and --endpoints are two places for the same state; give one")
            }
            var settings = Self.usual
            (settings.listen, settings.prefix, settings.syncInterval) = (listen, prefix, syncInterval.value)
            (settings.admissionRate, settings.maxNodes, settings.maxReportBytes) = (
                admissionRate, maxNodes, reportBytes
            )
            settings.readPolicy = ReadPolicy(ttl: ttl.value, maxStale: maxStale.value)
            let (logger, credential) = (
                EdgeCommand.startLogging("edge-center"), try EdgeCredential(contentsOf: credential)
            )
            let store: any CoordinationStore & Service =
                dataDir != nil || !connection.namesControlPlane
                ? try EmbeddedStore(directory: dataDir ?? "edge-center", logger: logger)
                : EtcdStore(try DialectOptions.client(connection, logger: logger), logger: logger)
            let center = try EdgeCenter(store: store, credential: credential, settings: settings, logger: logger)
            let services = admin.surrounding(
                [ReloadHandler(needingRestart: [self.credential]), store, center], name: "edge-center", logger: logger
            ) { _ = try await center.port }
            try await EdgeCommand.serve(services, as: "center", at: listen, logger: logger) {
                try await center.port
            }
        }
    }

    /// For a disk that hangs.
    private static let shutdownLimit = Duration.seconds(15)

    private static func startLogging(_ service: String, instance: String? = nil) -> Logger {
        ApusObservability.bootstrap(service: service, instance: instance, logLevel: .notice)
        return Logger(label: "apus.edge")
    }

    private static func serve(
        _ services: [any Service], as name: String, at address: String, logger: Logger,
        port: @Sendable () async throws -> Int
    ) async throws {
        FileLimit.raise()
        let host = HostPort.split(address[...]).host
        async let _ = FileHandle.standardOutput.write(
            contentsOf: Data("The \(name) listens at \(host):\(port())\n".utf8))
        try await runServer(
            services, shutdownTimeout: shutdownLimit, cancellationTimeout: shutdownLimit, logger: logger)
    }
}
