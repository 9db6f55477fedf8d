import ApusCoordination
import ApusJSON
import Hummingbird
import Logging

extension ConsulDialect {
    func addAgentRoutes(to routes: ConsulRoutes) {
        let datacenter = context.settings.datacenter
        routes.command("agent/service/register") { try await registerService($0) }
        routes.command("agent/service/deregister/:name") { call in
            let instance = try await service(id: call.name).instance
            try await catalog.deregister(service: instance.service, id: instance.id)
        }
        routes.get("agent/service/:name") { call in
            if call["hash"] != nil { throw Problem.notSupported("Blocking by hash") }
            return .json(try await service(id: call.name).agentJSON(datacenter: datacenter))
        }
        routes.get("agent/services") { call in
            try await query(call) { view in
                try view.services().filter(\.isOfAgent).map { $0.agentJSON(datacenter: datacenter) }.filter(
                    call.matches
                ).keyed(by: "ID")
            }
        }
        routes.command("agent/service/maintenance/:name") { try await maintainService($0) }
        routes.command("agent/maintenance") { try await maintainNode($0) }
    }

    /// - Throws: `Problem` 404.
    func service(id: String, node: String = ConsulNode.agentName) async throws -> ConsulService {
        guard let service = try await catalog.find({ $0.consulServices(id: id, node: node).first }) else {
            throw Problem.notFound(
                "Unknown service ID \"\(id)\". Pass the ID of the instance, not the name of the service.")
        }
        return service
    }

    /// Stores a service, and removes one that has its ID under another name.
    func store(_ service: Registration, checks: [HealthCheck], replacesChecks: Bool = false) async throws {
        try await catalog.waitUntilReady()
        warnOfSharedID(service.instance)
        let isDefined = { (check: HealthCheck) in checks.contains { $0.id == check.id } }
        try await catalog.modify(service.key, renewing: isDefined) { stored in
            var service = service
            service.inherit(from: stored) { !replacesChecks || isDefined($0) }
            for check in checks { service.define(check) }
            stored = service
        }
        let new = ConsulService(service)
        for old in catalog.read({ $0.consulServices(id: new.id, node: new.node) })
        where old.registration.key != service.key {
            try await catalog.deregister(service: old.instance.service, id: old.instance.id)
        }
    }

    static func checkDefinitions(in fields: LooseFields) throws -> [LooseFields] {
        let definitions = try ([fields.object("Check")] + fields.objects("Checks")).filter(\.isSet)
        guard definitions.count <= Registration.maximumChecks else {
            throw fields.invalid("Checks", "has more than \(Registration.maximumChecks) entries")
        }
        return definitions
    }

    /// With a Consul agent on each machine, replicas can share an ID, but here each would replace the previous one.
    private func warnOfSharedID(_ new: ServiceInstance) {
        guard let old = catalog.registration(service: new.service, id: new.id)?.instance, old.isAvailable,
            old.host != new.host
        else { return }
        context.logger.warning(
            "an instance replaces a healthy one on another host: IDs must be unique in the cluster",
            metadata: ["replaced": "\(new.service)/\(new.id)", "from": "\(old.host)", "to": "\(new.host)"])
    }

    private func registerService(_ call: ConsulCall) async throws {
        let fields = try await call.fields()
        let service = try Registration(
            consul: fields, name: fields.required("Name"), node: ConsulNode.agentName, nodeAddress: call.caller)
        let definitions = try Self.checkDefinitions(in: fields)
        let checks = try definitions.enumerated().map { position, fields in
            let suffix = definitions.count > 1 ? ":\(position + 1)" : ""
            return try HealthCheck(consul: fields, defaultID: "service:\(ConsulService(service).id)\(suffix)")
        }
        try await store(service, checks: checks, replacesChecks: call.flag("replace-existing-checks"))
    }

    /// Drains an instance, whichever API registered it.
    private func maintainService(_ call: ConsulCall) async throws {
        let maintenance = try Self.maintenance(call, isOfNode: false)
        let keys = try await catalog.find { table in
            table.consulServices(id: call.name).first.map { [$0.registration.key] } ?? table.keysByID[call.name]
        }
        guard let keys, let key = keys.first else { throw Problem.notFound("Unknown service ID \"\(call.name)\".") }
        guard keys.count == 1 else { throw Problem.conflict("Several services have an instance \"\(call.name)\".") }
        try await set(maintenance, of: key)
    }

    /// Drains the instances that were registered from the caller's machine, which in Consul would have its own agent.
    private func maintainNode(_ call: ConsulCall) async throws {
        let maintenance = try Self.maintenance(call, isOfNode: true)
        let affected = try await view().services().filter(\.isOfAgent).map(\.registration).filter { registration in
            guard registration.details["NodeAddress"] == .string(call.caller) else { return false }
            guard maintenance == .null else { return !registration.instance.isDraining }
            return registration.details["Maintenance"]["OfNode"] == true
        }
        try await affected.concurrently { try await set(maintenance, of: $0.key) }
        var check = HealthCheck(id: "_node_maintenance", .manual, status: .critical)
        (check.name, check.notes) = ("Node Maintenance Mode", call["reason"])
        try await catalog.modify(ConsulNode.agentKey) { node in
            node = node ?? ConsulNode.blank()
            node?[check: check.id] = maintenance == .null ? nil : check
        }
    }

    /// Null if the call ends the maintenance.
    private static func maintenance(_ call: ConsulCall, isOfNode: Bool) throws -> JSONValue {
        guard call["enable"] != nil else { throw Problem.badRequest("enable must be true or false.") }
        return try call.flag("enable") ? ["Reason": .string(call["reason"] ?? ""), "OfNode": .bool(isOfNode)] : .null
    }

    private func set(_ maintenance: JSONValue, of key: InstanceKey) async throws {
        try await catalog.update(service: key.service, id: key.id) { registration in
            // Uses Eureka's override, which drains any instance and survives a Eureka client's re-registration.
            registration.overrideEurekaStatus(with: maintenance == .null ? nil : .outOfService)
            if registration.dialect == Self.name { registration.details["Maintenance"] = maintenance }
        }
    }
}

extension [JSONValue] {
    func keyed(by member: String) -> JSONValue {
        .object(Dictionary(map { ($0[member].stringValue ?? "", $0) }) { first, _ in first })
    }
}
