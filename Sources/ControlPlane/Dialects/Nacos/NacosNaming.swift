import ApusJSON
import ApusPrimitives
import ApusRuntime

/// The registry in Nacos's terms, for both of its transports.
final class NacosNaming: Sendable {
    struct Selection: Hashable, Sendable {
        let service: NacosServiceName
        /// Comma-separated, or empty for all. Clients expect it to be echoed unchanged.
        let clusters: String
        let isHealthyOnly: Bool

        init(_ fields: LooseFields) throws {
            service = try NacosServiceName(fields)
            clusters = fields.text("clusters", "cluster", "clusterName") ?? ""
            isHealthyOnly = try fields.bool("healthyOnly") ?? fields.bool("healthOnly") ?? false
        }
    }

    let catalog: ServiceCatalog
    let tokens: RegistryTokens?
    private let lastStamp = Locked<Int64>(0)

    init(catalog: ServiceCatalog, tokens: RegistryTokens? = nil) {
        self.catalog = catalog
        self.tokens = tokens
    }

    func register(_ instance: NacosInstance, in service: NacosServiceName) async throws {
        try await catalog.register(instance.registration(in: service))
    }

    func deregister(_ instance: NacosInstance, from service: NacosServiceName) async throws {
        try await catalog.deregister(service: service.inRegistry, id: instance.id)
    }

    /// Returns false if the instance is unknown.
    func heartbeat(_ instance: NacosInstance, in service: NacosServiceName) async throws -> Bool {
        try await catalog.heartbeat(service: service.inRegistry, id: instance.id)
    }

    /// Returns the instance that a Nacos client has registered at the address of `instance`.
    func stored(_ instance: NacosInstance, in service: NacosServiceName) -> NacosInstance? {
        catalog.registration(service: service.inRegistry, id: instance.id).map(NacosInstance.init)
    }

    func serviceNames(_ fields: LooseFields) throws -> (page: [String], total: Int) {
        let scope = NacosServiceName.scope(fields)
        let names = catalog.services.map(NacosServiceName.init(inRegistry:))
            .filter { ($0.namespace, $0.group) == scope }.map(\.name)
        return (try fields.page(of: names).elements, names.count)
    }

    /// With `namesGroup`, as over HTTP, the name is prefixed with the group.
    func serviceInfo(_ selection: Selection, namesGroup: Bool = false) -> JSONValue {
        let service = selection.service
        // Clients drop a list unless its timestamp exceeds the last one, so it must increase strictly.
        let (stamp, registrations) = lastStamp.withLock { stamp in
            stamp = max(stamp + 1, WallClock.system.milliseconds)
            return (stamp, catalog.registrations(of: service.inRegistry))
        }
        let clusters = Set(selection.clusters.commaSeparated)
        let hosts = registrations.map(NacosInstance.init).filter {
            $0.isEnabled && ($0.isHealthy || !selection.isHealthyOnly)
                && (clusters.isEmpty || clusters.contains($0.cluster))
        }
        return [
            "name": .string(namesGroup ? service.withGroup : service.name), "groupName": .string(service.group),
            "clusters": .string(selection.clusters), "hosts": .array(hosts.map { $0.json(in: service) }),
            "lastRefTime": .integer(stamp), "cacheMillis": 10_000, "checksum": "", "reachProtectionThreshold": false,
        ]
    }
}
