import ApusAuthorization
import ApusCoordination
import ApusIdentity
import ApusMesh
import ApusObservability
import Foundation
import Logging
import NIOCore
import ServiceLifecycle
import TestSupport

@testable import ApusSidecar

/// A store and an authority in the test's process, with sidecars beside services in Python.
struct TestMesh {
    struct Member {
        let sidecar: Sidecar
        let metrics: PrometheusRegistry
        let lifecycle: ServiceGroup
        let ended: Task<Void, any Error>
        let ports: [String: Int]

        func connect(to listener: String = "proxy") async throws -> RawConnection {
            try await RawConnection.connect(port: ports[listener] ?? 0)
        }

        func get(_ target: String, at listener: String = "proxy", headers: String = "") async throws -> RawResponse {
            try await RawConnection.exchange(
                "GET \(target) HTTP/1.1\r\nHost: localhost\r\n\(headers)\r\n", port: ports[listener] ?? 0,
                within: .seconds(60))
        }
    }

    static let script = ForeignProgram.tests.appending(path: "System/Peers/Sidecar/service.py").path
    static let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }

    let store = EmbeddedStore()
    let folder: TemporaryDirectory
    private let authority: MeshAuthority
    private var tasks: [Task<Void, any Error>] = []

    static func run(_ body: (inout TestMesh) async throws -> Void) async throws {
        var mesh = try TestMesh()
        mesh.tasks = [mesh.store, mesh.authority].map { (service: any Service) in Task { try await service.run() } }
        defer { for task in mesh.tasks { task.cancel() } }
        try await TrustDomain(store: mesh.store).markPoliciesComplete()
        try await body(&mesh)
    }

    private init() throws {
        folder = try TemporaryDirectory()
        authority = MeshAuthority(store: store, folder: folder.file("keys"), logger: Self.logger)
    }

    static func identity(_ name: String) -> String { "spiffe://cluster.local/ns/default/sa/\(name)" }

    func workload(_ account: String) -> WorkloadIdentity {
        WorkloadIdentity(namespace: "default", account: account, authority: authority, logger: Self.logger)
    }

    func write(_ text: String, to name: String) throws -> String {
        try text.write(toFile: folder.file(name), atomically: true, encoding: .utf8)
        return folder.file(name)
    }

    /// Starts a sidecar that runs service.py, and returns when the service is registered.
    ///
    /// - Parameter name: the name in the service's responses, if it differs from its name in the registry.
    @discardableResult
    mutating func serve(
        _ service: String, as name: String? = nil, policy: String? = nil,
        _ change: (inout SidecarSettings) -> Void = { _ in }
    ) async throws -> Member {
        let port = try await freePorts(1)[0]
        let member = try await join(service, policy: policy) { [path = folder.path] settings in
            settings.port = port
            settings.command = [
                "env", "FOLDER=\(path)", "python3", Self.script, name ?? service, "127.0.0.1", "\(port)",
            ]
            change(&settings)
        }
        try await eventually { try await member.get("/readyz", at: "admin").status == 200 }
        return member
    }

    mutating func join(
        _ service: String, policy: String? = nil, _ change: (inout SidecarSettings) throws -> Void = { _ in }
    ) async throws -> Member {
        var settings = SidecarSettings(
            service: service, instance: "\(tasks.count)", socket: folder.file("\(tasks.count)"))
        (settings.inbound.host, settings.deregistrationDelay, settings.drainTimeout) = (
            "127.0.0.1", .zero, .seconds(60)
        )
        try change(&settings)
        let metrics = PrometheusRegistry(includesProcess: false)
        let member = MeshMember(
            identity: workload(service),
            policy: PolicyGuard(
                workload: MeshWorkload(name: service, namespace: settings.namespace),
                source: try policy.map { .files([try write($0, to: "\(service).yaml")], reportingTo: store) }
                    ?? .store(store),
                metrics: metrics, logger: Self.logger))
        let sidecar = try Sidecar(settings, member: member, store: store, metrics: metrics, logger: Self.logger)
        let lifecycle = ServiceGroup(
            configuration: .init(
                services: [.init(service: sidecar, successTerminationBehavior: .gracefullyShutdownGroup)],
                logger: Self.logger))
        let task = Task { try await lifecycle.run() }
        tasks.append(task)
        let ports = try await sidecar.addresses.compactMapValues(\.port)
        return Member(sidecar: sidecar, metrics: metrics, lifecycle: lifecycle, ended: task, ports: ports)
    }
}
