import ApusCoordination
import ApusJSON
import Hummingbird

extension ConsulDialect {
    func addCheckRoutes(to routes: ConsulRoutes) {
        routes.get("agent/checks") { call in
            try await query(call) { view in
                let ofNode = view.agent.checksJSON.filter { $0["CheckID"] != .string(ConsulNode.agentCheckID) }
                let ofServices = view.services().filter(\.isOfAgent).flatMap(\.checksJSON)
                return try (ofNode + ofServices).filter(call.matches).keyed(by: "CheckID")
            }
        }
        routes.command("agent/check/register") { call in
            let fields = try await call.fields()
            let name = try fields.required("Name")
            try await add(
                HealthCheck(consul: fields, defaultID: name), serviceID: fields.string("ServiceID"),
                node: ConsulNode.agentName)
        }
        routes.command("agent/check/deregister/**") { call in
            let key = try await owner(ofCheck: call.name).key
            try await catalog.update(service: key.service, id: key.id) { $0[check: call.name] = nil }
        }
        for (verb, status) in [("pass", InstanceHealth.passing), ("warn", .warning), ("fail", .critical)] {
            routes.command("agent/check/\(verb)/**") { try await report(status, $0["note"], for: $0.name) }
        }
        routes.command("agent/check/update/**") { call in
            let fields = try await call.fields()
            guard let status = try HealthCheck.status(in: fields) else { throw fields.invalid("Status", "is missing") }
            try await report(status, fields.string("Output"), for: call.name)
        }
    }

    /// Adds a check to a service or, without one, to the node. It replaces any check of the node with its ID.
    func add(_ check: HealthCheck, serviceID: String?, node: String) async throws {
        var (check, key) = (check, ConsulNode.key(of: node))
        if let serviceID {
            key = try await service(id: serviceID, node: node).registration.key
        } else {
            check.removeAfter = nil
        }
        try await catalog.modify(key, renewing: { $0.id == check.id }) { owner in
            if key == ConsulNode.agentKey { owner = owner ?? ConsulNode.blank() }
            owner?.define(check)
        }
        try await removeCheck(check.id, node: node, except: key)
    }

    func removeCheck(_ id: String, node: String, except kept: InstanceKey? = nil) async throws {
        for key in catalog.read({ $0.consulOwners(ofCheck: id, node: node) }).map(\.key) where key != kept {
            try await catalog.update(service: key.service, id: key.id) { $0[check: id] = nil }
        }
    }

    private func report(_ status: InstanceHealth, _ output: String?, for id: String) async throws {
        let owner = try await owner(ofCheck: id)
        guard owner[check: id]?.ttl != nil else { throw Problem.badRequest("The check \"\(id)\" is not a TTL check.") }
        let isKnown = try await catalog.heartbeat(
            service: owner.instance.service, id: owner.instance.id, check: id, status: status, output: output ?? "")
        guard isKnown else { throw Self.unknownCheck(id) }
    }

    private func owner(ofCheck id: String) async throws -> Registration {
        guard let owner = try await catalog.find({ $0.consulOwners(ofCheck: id).first }) else {
            throw Self.unknownCheck(id)
        }
        return owner
    }

    private static func unknownCheck(_ id: String) -> Problem {
        .notFound("Unknown check ID \"\(id)\". The check of a service is called service:<ID>.")
    }
}
