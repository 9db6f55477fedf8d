import ApusApp
import ApusCoordination
import ApusPlacement
import ServiceLifecycle
import TestSupport

/// A registry with hosts of the service "api", each of which serves a partition.
final class RoutingStage {
    static let who = RPCMethod<String, String>("API.Who")

    let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
    let store = EmbeddedStore()
    let directory: ServiceDirectory
    private var running: [String: (group: ServiceGroup, task: Task<Void, Never>)] = [:]

    init() {
        directory = ServiceDirectory(store: store, logger: logger)
        run(store, as: "store")
        run(directory, as: "directory")
    }

    deinit { for (_, task) in running.values { task.cancel() } }

    static func partition(_ number: Int, epoch: Int64 = 1, keys: String...) -> PartitionAnnouncement {
        PartitionAnnouncement(number: number, epoch: epoch, slots: Set(keys.map(PartitionRoute.slot)))
    }

    func client(of partition: PartitionAnnouncement? = nil) -> ServiceClient {
        var settings = ServiceClientSettings()
        settings.partition = partition
        return ServiceClient(directory: directory, settings: settings, logger: logger)
    }

    /// Starts a host whose method `who` returns its ID, unless it has inherited a route.
    func start(
        _ id: String, _ partition: PartitionAnnouncement, onCall: @escaping @Sendable () async throws -> Void = {},
        routes: (Router<ServiceContext>) -> Void = { _ in }
    ) async throws {
        var settings = HostSettings()
        settings.rpcPort = 0
        settings.partition = partition
        let service = RPCService("API") { service in
            service.on(Self.who) { _ in
                try await onCall()
                return PartitionRoute.current == nil ? id : "inherited"
            }
        }
        let host = ServiceHost(
            "api", id: id, store: store, settings: settings, logger: logger, rpc: [service], routes: routes)
        run(host, as: id)
        try await eventually { directory.instances(of: "api").contains { $0.partition == partition.label } }
    }

    func stop(_ id: String, gracefully: Bool = true) async {
        guard let (group, task) = running.removeValue(forKey: id) else { return }
        if gracefully { await group.triggerGracefulShutdown() } else { task.cancel() }
        await task.value
    }

    private func run(_ service: any Service, as id: String) {
        let group = ServiceGroup(services: [service], logger: logger)
        running[id] = (group, Task { try? await group.run() })
    }
}

extension ServiceClient {
    func who(_ route: PartitionRoute? = nil, by wire: RPCWire = .frames) async throws -> String {
        try await PartitionRoute.$current.withValue(route) { try await call(RoutingStage.who, "", of: "api", by: wire) }
    }
}
