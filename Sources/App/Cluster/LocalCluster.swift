import ApusApp
import ApusCoordination
import ApusDeployment
import ApusEtcd
import ApusHealer
import ApusMesh
import Foundation

/// The processes of the command `cluster`.
struct LocalCluster: Sendable {
    /// A kind of process. The supervisor probes the first of its components.
    typealias Role = (name: String, components: [String])

    static let nodeDirectory: String = "control-plane"
    /// Without these, the nodes would start an empty control plane. The first is written before they start.
    static let nodeFiles: [String] =
        ["\(nodeDirectory)/ports.json"] + (1...nodeCount).map { "\(nodeDirectory)/node-\($0)/identity" }
    static let consoleVariable: String = "APUS_CLUSTER_CONSOLE_PORT"
    private static let nodeCount: Int = 3
    private static let replicas: Int = 2
    private static let maxReplicas: Int = 8
    private static let probeInterval: Duration = .seconds(2)
    /// After this time, the cluster opens for the keys of those partitions that run.
    private static let partitionTimeout: Duration = .seconds(20)

    let controlPlane: ControlPlaneAccess
    let consolePort: Int?
    /// Nil with `APUS_ENDPOINTS`.
    let nodes: LocalControlPlane?
    let gatewayPorts: [Int]
    var isPartitioned: Bool = false
    private let plan: RunPlan
    private let cluster: Cluster
    /// The variables that all processes of the application share.
    private let environment: [String: String]

    /// Returns the plan of a process that would run all components behind a gateway.
    static func plan(of app: any App.Type) async throws -> RunPlan {
        var variables: AppVariables = .current
        variables.values["APUS_GATEWAY"] = "1"
        variables.values["APUS_INSTANCE"] = "1"
        return try await variables.apply {
            try await RunPlan(app, running: app.components.map { $0.name } + [RunPlan.gateway])
        }
    }

    /// Returns the components whose instances have an event log each.
    static func logOwners(in plan: RunPlan) -> [String] {
        guard plan.runtime.broker == nil, !plan.runtime.usesPostgresEngines else { return [] }
        return plan.app.components.filter { !$0.subscriptions.isEmpty }.map { $0.name }
    }

    /// Chooses the ports.
    init(_ plan: RunPlan, as cluster: Cluster, apus: String?, hasMesh: Bool) async throws {
        self.plan = plan
        self.cluster = cluster
        let (host, port, data) = (plan.port.host, plan.port.port, plan.runtime.data.directory)
        guard port < 65_535 else {
            throw AppError.invalid("APUS_PORT: the second gateway uses the next port; use at most 65534")
        }
        // The known ports come first, because nothing listens on them yet.
        LoopbackPorts.reserve([port, port + 1])
        let program: String? = plan.runtime.controlPlane == nil ? try Self.apus(apus) : nil
        let directory: URL = data.appending(path: Self.nodeDirectory)
        if program != nil, !FileManager.default.fileExists(atPath: directory.path) {
            // New nodes would take the place of a control plane whose variable was lost.
            try ServerNote(.controlPlane, of: plan.layout, in: data).checkIsAbsent()
        }
        let nodePorts: LocalControlPlane.Ports? = try program.map { _ in try .kept(in: directory, count: Self.nodeCount)
        }
        let console: ConsolePlan? = try ConsolePlan(plan.variables)
        consolePort = try console?.choosePort(besides: [port, port + 1])
        gatewayPorts = port == 0 ? try LoopbackPorts.free(Self.replicas) : [port, port + 1]
        for port in gatewayPorts { try await AppProcess.checkAddress(host, port, names: ("APUS_HOST", "APUS_PORT")) }

        var shared: [String: String] = plan.variables.values.filter { name, _ in
            !["ETCD_", "APUSCTL_", "ETCDCTL_"].contains(where: name.hasPrefix)
        }
        for name in [ConsolePlan.variable, "APUS_HEAL", "APUS_PLAYBOOKS"] { shared[name] = nil }
        if let console, let consolePort {
            shared = LocalConsole.environment(
                shared, port: consolePort, hasHealer: console.healing != nil, token: try console.token(in: data))
            shared[Self.consoleVariable] = "\(consolePort)"
        }
        let certificate: String? =
            hasMesh ? MeshCredentials.certificateFile(in: data.appending(path: Cluster.meshDirectory)) : nil
        nodes = nodePorts.map {
            LocalControlPlane(
                plan.app.name,
                apus: ProcessCommand(program ?? "", environment: shared.filter { !Self.isOfApp($0.key, plan.app) }),
                directory: directory.path(percentEncoded: false), ports: $0, certificateFile: certificate)
        }
        var own = ControlPlaneAccess(endpoints: nodes?.nodes.map(\.url) ?? [])
        (own.authority, own.certificate, own.key) = (certificate, certificate, certificate)
        controlPlane = plan.runtime.controlPlane ?? own
        shared.merge(controlPlane.environment()) { $1 }
        // A store on PostgreSQL stays in use for later starts without these nodes.
        if nodes != nil { shared["APUS_DEV_ENDPOINTS"] = "1" }
        shared["APUS_PUBLIC_URL"] = plan.variables["APUS_PUBLIC_URL"] ?? plan.port.localURL(port: gatewayPorts[0])
        environment = shared
    }

    /// The kinds of processes, apart from nodes and gateways.
    var roles: [Role] {
        let joint: [String] =
            isPartitioned
            ? (cluster.partitionCompanions + plan.app.components.filter { $0.isPartitionable }).map { $0.name } : []
        let single: [Role] = plan.app.components.map { $0.name }.filter { !joint.contains($0) }.map { ($0, [$0]) }
        return single + (joint.isEmpty ? [] : [(plan.app.name, joint)])
    }

    func command(of role: Role, _ number: Int) -> ProcessCommand {
        var command = ProcessCommand(ProcessCommand.ownProgram, ["run"] + role.components, environment: environment)
        command.environment["APUS_INSTANCE"] = "\(role.name)-\(number)"
        let zones: [String] = plan.variables.list("APUS_ZONES")
        if role.name == RunPlan.gateway {
            command.environment["APUS_PORT"] = "\(gatewayPorts[number - 1])"
        } else if !zones.isEmpty {
            command.environment["APUS_ZONE"] = zones[(number - 1) % zones.count]
        }
        return command
    }

    /// Returns the supervisor's plans. The nodes and the gateways have fixed ports, so only the components can be scaled.
    func servicePlans(registry: ServiceDirectory) -> [ServicePlan] {
        let ground: [ServicePlan] = nodes.map { [$0.plan] } ?? []
        let after: [String] = ground.map(\.name)
        var plans: [ServicePlan] = roles.map { role in
            let logs: [String] = Self.logOwners(in: plan).filter(role.components.contains)
            let probed: String = RunPlan.publicName(of: role.components[0])
            // The messages in a log are read only by its own instance.
            let range: ClosedRange<Int> = (logs.isEmpty ? 1 : Self.replicas)...Self.maxReplicas
            return ServicePlan(role.name, replicas: Self.replicas, replicaRange: range, after: after) { number in
                .server(command(of: role, number)) {
                    let served: [String] = registry.instances(of: EventLog.service).map(\.id)
                    guard logs.allSatisfy({ served.contains("\($0)-\(number)") }) else { return nil }
                    // A drained instance is still probed, or it would count as down.
                    return registry.allInstances(of: probed).first { $0.id == "\(probed)-\(number)" }
                        .map { "\($0.host):\($0.port)" }
                }
            }
        }
        plans.append(
            ServicePlan(RunPlan.gateway, replicas: Self.replicas, after: after) { number in
                let url: String = AppProcess.url(host: plan.port.host, port: gatewayPorts[number - 1])
                var server: ProcessPlan = .server(command(of: (RunPlan.gateway, [RunPlan.gateway]), number)) {
                    String(url.trimmingPrefix("http://"))
                }
                // The certificate is for the public name, and a gateway listens only once it is ready.
                let probe: Probe = .tcp(host: plan.port.host, port: gatewayPorts[number - 1])
                if plan.port.tls != nil { server.isReady = { await probe.failure(within: Self.probeInterval) == nil } }
                return server
            })
        return (ground + plans).map { plan in
            var plan: ServicePlan = plan
            plan.probeInterval = Self.probeInterval
            if !after.contains(plan.name) { plan.grace = AppProcess.shutdownTimeout + .seconds(3) }
            return plan
        }
    }

    /// Waits for the partitions, and describes the processes.
    func opening(of instances: [DeployedInstance], registry: ServiceDirectory) async throws -> Opening {
        let partitioned: [String] =
            isPartitioned ? plan.app.components.filter { $0.isPartitionable }.map { $0.name } : []
        try? await Deadline.within(Self.partitionTimeout) {
            for await _ in registry.changes() where partitioned.allSatisfy({ registry.partitions(of: $0).isComplete }) {
                return
            }
        }
        try Task.checkCancellation()
        var opening = Opening(plan, isPartitioned: isPartitioned, logs: registry.instances(of: EventLog.service))
        opening.urls = gatewayPorts.map(plan.port.localURL)
        func rows(_ service: String, urls: [String] = []) -> [[String]] {
            instances.filter { $0.name.hasPrefix("\(service)-") }.enumerated().map { index, instance in
                let url: String = index < urls.count ? urls[index] : instance.address.map { "http://\($0)" } ?? ""
                return [instance.name, "process \(instance.process ?? 0)", url]
            }
        }
        if let nodes {
            opening.add("Control plane", rows(nodes.plan.name, urls: nodes.nodes.map(\.url)))
        } else {
            opening.lists.append("The control plane is at \(controlPlane.endpoints.joined(separator: ", ")).")
        }
        let services: [[String]] = roles.flatMap { rows($0.name) }
        opening.instances = services.map { ($0[0], $0[2]) }
        opening.add("Services", services)
        opening.add("Gateways", rows(RunPlan.gateway, urls: opening.urls))
        return opening
    }

    /// The nodes would take some of these for their own, and must not get the passwords in others.
    private static func isOfApp(_ variable: String, _ app: any App.Type) -> Bool {
        ["APUS_", "\(app.name.uppercased())_", "DATABASE_URL", "BROKER_URL", "REDIS_URL", "SMTP_URL"].contains(
            where: variable.hasPrefix)
            && !variable.hasPrefix("APUS_TRACES_")
    }

    private static func apus(_ given: String?) throws -> String {
        let beside: String = URL(filePath: ProcessCommand.ownProgram).deletingLastPathComponent().path
        let directories: [String] = [beside] + (AppVariables.current["PATH"]?.components(separatedBy: ":") ?? [])
        let candidates: [String] = given.map { [$0] } ?? directories.map { "\($0)/apus" }
        if let path = candidates.first(where: FileManager.default.isExecutableFile) { return path }
        throw AppError(
            "\(candidates[0]) does not exist; build it (`swift build --product apus`), name it with --apus, "
                + "or use another control plane with APUS_ENDPOINTS")
    }
}
