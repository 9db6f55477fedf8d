import ApusDeployment
import Foundation
import Logging
import ServiceLifecycle
import TestSupport
import Testing

struct LocalControlPlaneTests {
    private struct Ready: Error, Equatable {
        let names: [String]
    }

    @Test func `a node becomes ready on ports that are kept`() async throws {
        let temporary = try TemporaryDirectory()
        defer { withExtendedLifetime(temporary) {} }
        let directory = temporary.url.appending(path: "nodes")
        let ports = try LocalControlPlane.Ports.kept(in: directory, count: 1)
        #expect(try ports == .kept(in: directory, count: 1))
        #expect(throws: DeploymentError.self) { try LocalControlPlane.Ports.kept(in: directory, count: 3) }
        let apus = ProcessCommand(try BuiltProgram.url("apus").path, environment: [:])
        let cluster = LocalControlPlane("test", apus: apus, directory: directory.path, ports: ports)
        let supervisor = try LocalSupervisor([cluster.plan], folder: temporary.file("data"))
        let opening = supervisor.whenReady(within: RunningStack.waitTimeout) { throw Ready(names: $0.map(\.name)) }
        await #expect(throws: Ready(names: ["node-1"])) {
            try await ServiceGroup(services: [supervisor, opening], logger: Logger(label: "test")).run()
        }
    }
}
