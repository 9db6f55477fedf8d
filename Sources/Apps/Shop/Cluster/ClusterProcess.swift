import ApusConsole
import ApusCoordination
import ApusEtcd
import ApusObservability
import Foundation
import Logging
import ServiceLifecycle
import UnixSignals

/// A cluster, from its settings to its end by a signal.
enum ClusterProcess {
    /// A service may take its time to answer its last requests; the nodes end after all services.
    static let shutdownLimit = Duration.seconds(45)

    /// - Throws: `StartFailure`, with a line for the operator.
    static func run(_ settings: ClusterSettings) async throws {
        ApusObservability.bootstrap(service: "shop-cluster", logLevel: .error)
        let logger = Logger(label: "shop.cluster")
        let common = settings.common
        try ShopFolder.prepare(common.data)
        let lock = try await lock(common.data)
        defer { withExtendedLifetime(lock) {} }
        let logs = common.data.appending(path: "logs")
        var consolePort: Int?
        if let port = common.console {
            consolePort = try await ShopConsole.choose(port, besides: [common.port, common.port + 1])
        }
        let plan = try await plan(settings, consolePort: consolePort)
        if common.database != nil {
            // A mistake is told here once, and not in twelve logs.
            let opened = try await ServiceData.open(common, logger: logger)
            for data in opened.values { data.database.close() }
        }
        do {
            try FileManager.default.createDirectory(at: logs, withIntermediateDirectories: true)
        } catch {
            throw StartFailure(description: "cannot create \(logs.path(percentEncoded: false)): \(error)")
        }
        let board = ClusterBoard { line in write(line) }
        let spawner = Spawner()
        func keepers(_ members: [ClusterMember]) -> MemberKeepers {
            MemberKeepers(
                keepers: members.map { member in
                    let log = logs.appending(path: "\(member.name).log").path(percentEncoded: false)
                    keepOldLog(log)
                    return MemberKeeper(member, log: log, spawner: spawner, board: board)
                })
        }
        let store = try plan.controlPlane.openStore(logger: logger)
        let directory = ServiceDirectory(store: store, logger: logger)
        let console = try consolePort.map {
            try ShopConsole(port: $0, data: common.data, store: store, additions: ConsoleAdditions(), logger: logger)
        }
        let opening = ClusterOpening(
            plan: plan, settings: common, directory: directory, board: board, logs: logs, console: console)
        let ground: [any Service] = [keepers(plan.nodes), store, directory]
        // It ends in the opposite order: the services while there is a control plane.
        var configuration = ServiceGroupConfiguration(
            services: ground + (console?.services ?? []) + [keepers(plan.services + plan.gateways), opening],
            gracefulShutdownSignals: [.sigterm, .sigint], logger: logger)
        configuration.maximumGracefulShutdownDuration = shutdownLimit
        configuration.maximumCancellationDuration = .seconds(10)
        try await ServiceGroup(configuration: configuration).run()
    }

    static func write(_ line: String) {
        FileHandle.standardOutput.write(Data((line + "\n").utf8))
    }

    private static func plan(_ settings: ClusterSettings, consolePort: Int?) async throws -> ShopCluster {
        let common = settings.common
        let ports =
            common.port == 0
            ? try await ClusterPorts.free(ShopCluster.instanceCount)
            : (0..<ShopCluster.instanceCount).map { common.port + $0 }
        for port in ports { try await ShopProcess.checkAddress(common.host, port) }
        let shop = Spawner.ownProgram
        let apus =
            settings.apus
            ?? URL(filePath: shop).deletingLastPathComponent().appending(path: "apus").path(percentEncoded: false)
        var nodePorts: ClusterPorts?
        if common.controlPlane == nil {
            guard FileManager.default.isExecutableFile(atPath: apus) else {
                throw StartFailure(
                    description: "\(apus) does not exist; build it (`swift build --product apus`), name it with "
                        + "--apus, or use another control plane with --endpoints")
            }
            nodePorts = try await ClusterPorts.kept(
                in: common.data.appending(path: "control-plane"), count: ShopCluster.nodeCount)
        }
        let environment = ProcessInfo.processInfo.environment
        return ShopCluster(
            common, programs: .init(shop: shop, apus: apus), nodePorts: nodePorts, gatewayPorts: ports,
            environment: consolePort.map { ShopConsole.environment(environment, port: $0) } ?? environment)
    }

    private static func lock(_ data: URL) async throws -> FileLock {
        let path = data.path(percentEncoded: false)
        do {
            return try await FileLock(data.appending(path: "cluster.lock").path(percentEncoded: false), .alone)
        } catch let held as FileLock.Held {
            throw StartFailure(
                description: "another cluster is using the data folder \(path) (process \(held.owner)); stop it, or "
                    + "choose another folder with --data")
        } catch {
            throw StartFailure(description: "cannot use the data folder \(path): \(error)")
        }
    }

    /// The log of the last run is kept, and no more: logs do not grow from one start to the next.
    private static func keepOldLog(_ path: String) {
        try? FileManager.default.removeItem(atPath: path + ".old")
        try? FileManager.default.moveItem(atPath: path, toPath: path + ".old")
    }
}
