import ApusCoordination
import ApusJSON
import NIOHTTP1

/// Registers with a Consul agent, under a TTL check.
struct ConsulAgentClient: RegistryClient {
    let agent: RegistryEndpoint

    func register(_ instance: ServiceInstance, heartbeat: Duration) async throws {
        let check: JSONValue = [
            "CheckID": .string(checkID(of: instance)), "Name": "Readiness", "Status": status(of: instance),
            "TTL": .string("\((heartbeat * 3).components.seconds)s"), "DeregisterCriticalServiceAfter": "1m",
        ]
        let service: JSONValue = [
            "ID": .string(instance.id), "Name": .string(instance.service), "Address": .string(instance.host),
            "Port": .int(instance.port), "Tags": .strings(instance.tags), "Meta": .strings(instance.externalMetadata),
            "Check": check,
        ]
        try await agent.send(.PUT, ["v1", "agent", "service", "register"], body: service)
        // A check that the agent already knows keeps its old status.
        try await renew(instance)
    }

    func renew(_ instance: ServiceInstance) async throws {
        try await agent.send(
            .PUT, ["v1", "agent", "check", "update", checkID(of: instance)], body: ["Status": status(of: instance)])
    }

    func deregister(_ instance: ServiceInstance) async throws {
        try await agent.send(.PUT, ["v1", "agent", "service", "deregister", instance.id])
    }

    private func checkID(of instance: ServiceInstance) -> String { "service:\(instance.id)" }

    private func status(of instance: ServiceInstance) -> JSONValue { instance.isAvailable ? "passing" : "critical" }
}
