import ApusCoordination
import ApusHosting
import Hummingbird

struct ConsulView: Sendable {
    let catalog: ServiceCatalog
    let datacenter: String
    let address: ServiceAddress

    /// The `DialectServer`s appear as the service "consul".
    static func storedName(_ service: String) -> String {
        service.lowercased() == ConsulDialect.name ? DialectServer.serviceName : ConsulName.stored(service)
    }

    var agent: ConsulNode {
        var stored = ConsulNode.blank(address: address.host)
        stored.checks = catalog.read { $0[ConsulNode.agentKey]?.checks ?? [] }
        return ConsulNode(stored, datacenter: datacenter)
    }

    var nodes: [ConsulNode] {
        let external = catalog.registrations(ofAnySpelling: ConsulNode.service).filter { $0.key != ConsulNode.agentKey }
        return [agent] + external.map { ConsulNode($0, datacenter: datacenter) }
    }

    func node(_ name: String) -> ConsulNode? {
        if name == ConsulNode.agentName { return agent }
        return catalog.read { $0.consulNode(named: name) }.map { ConsulNode($0, datacenter: datacenter) }
    }

    /// Returns the instances of one service, or of all if `name` is nil.
    func services(named name: String? = nil) -> [ConsulService] {
        let names =
            name.map { [Self.storedName($0).lowercased()] } ?? catalog.read { Array($0.spellings.keys) }.sorted()
        return names.filter { $0 != ConsulNode.service }.flatMap(catalog.registrations(ofAnySpelling:)).map(
            ConsulService.init)
    }

    func services(on node: String) -> [ConsulService] { services().filter { $0.node == node } }

    /// The instances that have the call's `tag` and `node-meta`, with their nodes.
    func entries(named name: String?, for call: ConsulCall) -> [(node: ConsulNode, service: ConsulService)] {
        let (agent, tags) = (agent, Set(call.request.queries("tag").filter { !$0.isEmpty }.map { $0.lowercased() }))
        return services(named: name).compactMap { service in
            guard tags.isSubset(of: service.instance.tags.map { $0.lowercased() }),
                let node = service.node == agent.name ? agent : node(service.node), call.admits(node)
            else { return nil }
            return (node, service)
        }
    }
}

extension CatalogTable {
    /// Returns the services that were registered with this ID through Consul's API.
    func consulServices(id: String, node: String = ConsulNode.agentName) -> [ConsulService] {
        keys(ofConsulID: ConsulService.instanceID(id, node: node)).sorted().compactMap { self[$0] }
            .filter { $0.dialect == ConsulDialect.name && $0.instance.service != ConsulNode.service }
            .map(ConsulService.init).filter { $0.node == node && $0.id == id }
    }

    /// Returns the stored node with this name, ignoring case.
    func consulNode(named name: String) -> Registration? {
        let key: InstanceKey = ConsulNode.key(of: name)
        return self[key] ?? nodeKeys[key.id.lowercased()]?.min().flatMap { self[$0] }
    }

    /// The node itself, or the services on it, with a check of this ID.
    func consulOwners(ofCheck id: String, node: String = ConsulNode.agentName) -> [Registration] {
        keysByCheck[id, default: []].sorted().compactMap { self[$0] }.filter { owner in
            let home =
                owner.instance.service == ConsulNode.service ? ConsulNode.name(of: owner) : ConsulService(owner).node
            return owner.dialect == ConsulDialect.name && home == node
        }
    }
}
