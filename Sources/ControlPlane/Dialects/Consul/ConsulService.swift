import ApusCoordination
import ApusJSON
import ApusKV

/// An instance from any API, as Consul shows it.
struct ConsulService: Sendable {
    /// Consul's usual weight is 1, ours is 100.
    static let weightUnit = 100

    let registration: Registration

    init(_ registration: Registration) {
        self.registration = registration
    }

    var instance: ServiceInstance { registration.instance }
    var id: String { details["ID"].stringValue ?? instance.id }
    var name: String {
        if instance.service == DialectServer.serviceName { return ConsulDialect.name }
        return details["Service"].stringValue ?? instance.service
    }
    var node: String { details["Node"].stringValue ?? ConsulNode.agentName }
    /// Whether the agent's endpoints manage it.
    var isOfAgent: Bool { isOwn && node == ConsulNode.agentName && instance.service != ConsulNode.service }

    private var isOwn: Bool { registration.dialect == ConsulDialect.name }
    private var details: JSONValue { isOwn ? registration.details : .null }

    /// Consul's IDs are unique within a node, ours within a service.
    static func instanceID(_ id: String, node: String) -> String { node == ConsulNode.agentName ? id : "\(id)@\(node)" }

    /// Draining, and the health of an instance from another API, appear as checks.
    var checks: [HealthCheck] {
        var checks = isOwn ? registration.checks.filter { $0.id != ConsulNode.inheritedCheckID } : []
        if !isOwn && (!registration.checks.isEmpty || instance.health != .passing) {
            checks.append(HealthCheck(id: "service:\(id)", .manual, status: instance.health))
        }
        if instance.isDraining {
            var maintenance = HealthCheck(id: "_service_maintenance:\(id)", .manual, status: .critical)
            (maintenance.name, maintenance.notes) = (
                "Service Maintenance Mode", details["Maintenance"]["Reason"].stringValue
            )
            checks.append(maintenance)
        }
        return checks
    }

    var checksJSON: [JSONValue] { checks.map { $0.consulJSON(node: node, service: self) } }

    /// Returns the agent's view, with the address as it was registered, which may be empty.
    func agentJSON(datacenter: String) -> JSONValue {
        var json = definition
        json["Address"] = details["Address"]
        json["Datacenter"] = .string(datacenter)
        return json
    }

    var json: JSONValue { indexed(definition) }

    /// Node and service in one flat object.
    func catalogJSON(on node: ConsulNode) -> JSONValue {
        var json = node.json
        (json["NodeMeta"], json["Meta"], json["ServiceKind"]) = (node.json["Meta"], .null, "")
        for (name, value) in definition.members { json[name == "Service" ? "ServiceName" : "Service" + name] = value }
        return indexed(json)
    }

    private var definition: JSONValue {
        let weight = max(1, (instance.weight + Self.weightUnit / 2) / Self.weightUnit)
        var metadata = instance.metadata
        if !isOwn, let zone = instance.zone { metadata["zone"] = zone }
        var json: JSONValue = [
            "ID": .string(id), "Service": .string(name), "Tags": .strings(instance.tags), "Meta": .strings(metadata),
            "Address": .string(instance.host), "Port": .int(instance.port),
            "Weights": isOwn ? details["Weights"] : ["Passing": .int(weight), "Warning": 1],
            "EnableTagOverride": .bool(details["EnableTagOverride"] == true),
        ]
        for name in ["TaggedAddresses", "Locality"] { json[name] = details[name] }
        return json
    }

    private func indexed(_ json: JSONValue) -> JSONValue {
        var json = json
        json["CreateIndex"] = .int(registration.createRevision.rawValue)
        json["ModifyIndex"] = .int(registration.revision.rawValue)
        return json
    }
}
