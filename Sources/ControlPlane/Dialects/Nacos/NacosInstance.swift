import ApusCoordination
import ApusJSON

struct NacosInstance: Hashable, Sendable {
    static let dialect = "nacos"
    static let defaultCluster = "DEFAULT"
    static let heartbeatMilliseconds = 5_000
    /// Without a heartbeat, an ephemeral instance is unhealthy after 15 s and removed after 30 s.
    private static let unhealthyMilliseconds = 15_000
    private static let removalMilliseconds = 30_000
    /// How long the instance of a gRPC client outlives its server. The Python SDK takes up to 30 s to register again.
    private static let reconnectMilliseconds = 60_000

    let ip: String
    let port: Int
    let cluster: String
    private(set) var weight = 1.0
    private(set) var isHealthy = true
    private(set) var isEnabled = true
    private(set) var metadata: [String: String] = [:]
    var isEphemeral: Bool
    /// The gRPC connection whose end removes it.
    var connection: String?

    init(_ fields: LooseFields) throws {
        guard let port = try fields.integer("port", in: 1...65_535) else {
            throw fields.invalid("port", "is missing")
        }
        self.port = port
        ip = try fields.required("ip")
        // The Python SDK before version 2 sends "None" for no cluster, but only when it registers.
        cluster = fields.text("clusterName", "cluster").flatMap { $0 == "None" ? nil : $0 } ?? Self.defaultCluster
        isEphemeral = try fields.bool("ephemeral") ?? true
        try update(with: fields)
    }

    init(_ registration: Registration) {
        let instance = registration.instance
        let details = registration.dialect == Self.dialect ? registration.details : .null
        (ip, port, metadata) = (instance.host, instance.port, instance.metadata)
        cluster = instance.zone ?? Self.defaultCluster
        weight = details["weight"].scalarText.flatMap(Double.init) ?? Double(instance.weight) / 100
        isHealthy = instance.health != .critical
        isEnabled = !instance.isDraining
        isEphemeral = details["ephemeral"] != false
        connection = details["connection"].stringValue
    }

    var id: String { "\(ip)#\(port)#\(cluster)" }

    /// Updates only the properties that are present in `fields`.
    mutating func update(with fields: LooseFields) throws {
        let given = try fields.scalar("weight", as: "a number from 0 to 10000") { text in
            Double(text).flatMap { (0...10_000).contains($0) ? $0 : nil }
        }
        weight = given ?? weight
        isHealthy = try fields.bool("healthy") ?? isHealthy
        isEnabled = try fields.bool("enabled") ?? fields.bool("enable") ?? isEnabled
        metadata = try fields.textMap("metadata") ?? metadata
    }

    func registration(in service: NacosServiceName) throws -> Registration {
        var instance = ServiceInstance(
            service: service.inRegistry, id: id, host: ip, port: port,
            weight: weight == 0 ? 0 : min(max(1, Int((weight * 100).rounded())), 10_000),
            zone: cluster == Self.defaultCluster ? nil : cluster, metadata: metadata)
        instance.isDraining = !isEnabled
        let details: JSONValue = [
            "weight": .number(weight), "ephemeral": .bool(isEphemeral),
            "connection": connection.map(JSONValue.string) ?? .null,
        ]
        return Registration(instance, dialect: Self.dialect, details: details, checks: try checks())
    }

    private func checks() throws -> [HealthCheck] {
        guard isEphemeral else {
            let probe = HealthProbe(.tcp(host: ip, port: port), interval: .milliseconds(Self.heartbeatMilliseconds))
            return [HealthCheck(id: "tcp", .probe(probe), status: isHealthy ? .passing : .critical)]
        }
        let (unhealthy, removal) = try timeouts()
        let heartbeat = HealthCheck(
            id: "heartbeat", .ttl(.milliseconds(unhealthy)), status: .passing,
            removeAfter: max(.seconds(1), .milliseconds(removal - unhealthy)))
        return [heartbeat] + (isHealthy ? [] : [HealthCheck(id: "declared", .manual, status: .critical)])
    }

    /// Returns the timeouts, in milliseconds since the last heartbeat.
    private func timeouts() throws -> (unhealthy: Int, removal: Int) {
        guard connection == nil else { return (Self.reconnectMilliseconds, Self.reconnectMilliseconds) }
        let (wishes, allowed) = (try LooseFields(.strings(metadata)), 1_000...86_400_000)
        return try (
            wishes.integer("preserved.heart.beat.timeout", in: allowed) ?? Self.unhealthyMilliseconds,
            wishes.integer("preserved.ip.delete.timeout", in: allowed) ?? Self.removalMilliseconds
        )
    }

    /// The heartbeat interval that is advertised to an HTTP client.
    var heartbeatIntervalMilliseconds: Int {
        metadata["preserved.heart.beat.interval"].flatMap { Int($0) } ?? Self.heartbeatMilliseconds
    }

    func json(in service: NacosServiceName) -> JSONValue {
        [
            "instanceId": .string("\(id)#\(service.withGroup)"), "ip": .string(ip), "port": .int(port),
            "weight": .number(weight), "healthy": .bool(isHealthy), "enabled": .bool(isEnabled),
            "ephemeral": .bool(isEphemeral), "clusterName": .string(cluster),
            "serviceName": .string(service.withGroup), "metadata": .strings(metadata),
        ]
    }
}
