import ApusDocuments
import Foundation

/// The YAML file of `apus up`: services and how to run them. docs/guides/operations/deployment.md describes it.
package enum StackFile {
    private static let defaultMost = 16
    private static let pauses = Duration.milliseconds(10)...Duration.seconds(3600)

    /// - Parameters:
    ///   - data: the supervisor's directory, for `${data}`.
    ///   - environment: the environment that the processes inherit.
    /// - Throws: `.invalid`, with file, line and field.
    package static func read(
        _ path: String, data: String, environment: [String: String] = ProcessInfo.processInfo.environment
    ) throws(DeploymentError) -> [ServicePlan] {
        do {
            return try PolicyNode.document(at: path).fields { file in
                let list = try file.require("services")
                let services = try list.entries()
                guard !services.isEmpty else { throw list.error("there is no service") }
                let (ports, data) = (try ports(of: services), URL(filePath: data).standardizedFileURL.path)
                var environment: [String: String] = environment
                if let node = file["controlPlane"] {
                    environment["APUS_ENDPOINTS"] = try endpoints(of: node, among: services, ports: ports)
                }
                let plans = try services.map { name, node in
                    try node.fields { fields in
                        try plan(StackService(name, fields, ports: ports, data: data, environment: environment), fields)
                    }
                }
                if let invalid = ServicePlan.validationError(in: plans),
                    let service = services.first(where: { $0.name == invalid.service })
                {
                    throw service.node.error(invalid.reason)
                }
                return plans
            }
        } catch {
            throw DeploymentError(.invalid, "\(error)")
        }
    }

    /// Returns the addresses of the initial instances of the service that `node` names. They have no scheme, so that
    /// clients use TLS exactly if they have certificates.
    private static func endpoints(
        of node: PolicyNode, among services: [(name: String, node: PolicyNode)], ports: StackPorts
    ) throws -> String {
        let name: String = try node.string()
        guard let service = services.first(where: { $0.name == name }) else {
            throw node.error("there is no service '\(name)'")
        }
        let count: Int = try replicas(PolicyFields(service.node)).count
        return try (1...max(1, count)).map { number -> String in
            guard let port = try ports.port(nil, of: name, number: number) else {
                throw node.error("the service '\(name)' has no port; see 'ports'")
            }
            return "127.0.0.1:\(port)"
        }.joined(separator: ",")
    }

    private static func plan(_ service: StackService, _ fields: PolicyFields) throws -> ServicePlan {
        let (count, range) = try replicas(fields)
        var plan = ServicePlan(
            service.name, replicas: count, replicaRange: range, after: try fields["after"]?.strings() ?? []
        ) { number in
            try service.ports.checkFixed(of: service.name, number: number)
            return try service.process(number).plan
        }
        // Building the first instance here reports mistakes before anything starts.
        plan.probeInterval = try service.process(1).probeInterval ?? plan.probeInterval
        plan.grace = try fields["grace"]?.duration(in: .zero...pauses.upperBound) ?? plan.grace
        try fields["restart"]?.fields { restart in
            plan.backoff.first = try restart["first"]?.duration(in: pauses) ?? plan.backoff.first
            plan.backoff.longest =
                try restart["longest"]?.duration(in: plan.backoff.first...pauses.upperBound)
                ?? max(plan.backoff.first, plan.backoff.longest)
            plan.backoff.calm = try restart["calm"]?.duration(in: pauses) ?? plan.backoff.calm
        }
        return plan
    }

    private static func replicas(_ fields: PolicyFields) throws -> (count: Int, range: ClosedRange<Int>) {
        let limit = ServicePlan.maxReplicas
        let hasFixedPort = try fields["ports"]?.entries().contains { try $0.node.string() != "free" } ?? false
        func read(_ count: PolicyNode?, least: PolicyNode?, most: PolicyNode?) throws -> (Int, ClosedRange<Int>) {
            let least = try least?.int(in: 0...limit)
            let most = try most?.int(in: max(1, least ?? 1)...limit)
            let count = try count?.int(in: (least ?? 0)...(most ?? limit)) ?? max(1, least ?? 1)
            return (count, (least ?? min(1, count))...(most ?? max(count, hasFixedPort ? 1 : defaultMost)))
        }
        guard let node = fields["replicas"], !node.isScalar else {
            return try read(fields["replicas"], least: nil, most: nil)
        }
        return try node.fields { try read($0["count"], least: $0["least"], most: $0["most"]) }
    }

    private static func ports(of services: [(name: String, node: PolicyNode)]) throws -> StackPorts {
        var (declared, owners) = ([String: [StackPorts.Port]](), [Int: String]())
        for (service, node) in services {
            let fields = try PolicyFields(node)
            let most = try replicas(fields).range.upperBound
            declared[service] = try fields["ports"]?.entries().map { name, node in
                guard try node.string() != "free" else { return StackPorts.Port(name: name, first: nil) }
                let first = try node.value("'free' or a port from 1 to \(65536 - most)") {
                    Int($0).flatMap { (1...65536 - most).contains($0) ? $0 : nil }
                }
                for number in 1...most {
                    guard let other = owners.updateValue("\(service)-\(number)", forKey: first + number - 1) else {
                        continue
                    }
                    throw node.error("\(service)-\(number) and \(other) would both have port \(first + number - 1)")
                }
                return StackPorts.Port(name: name, first: first)
            }
        }
        return StackPorts(declared, fixed: Set(owners.keys))
    }
}
