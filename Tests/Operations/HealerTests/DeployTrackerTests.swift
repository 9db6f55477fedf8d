import ApusConsole
import ApusCoordination
import ApusDeployment
import ApusHealing
import Foundation
import Logging
import TestSupport
import Testing

@testable import ApusHealer

struct DeployTrackerTests {
    @Test func `a deploy that has applied a breaking migration cannot be rolled back`() async throws {
        let store = EmbeddedStore(time: ManualTime().source, logger: Logger(label: "test"))
        var tracker = DeployTracker()
        func observe(revision: Int, _ labels: [String], of component: String = "cart") async throws -> [Bool] {
            try await BreakingMigrations(application: "shop", component: component, labels: labels).publish(in: store)
            let services = ["shop-cart", "shop-user"].map {
                var service = DeployedService(
                    name: $0, replicas: 1, replicaRange: 1...1, revision: "\(revision)", instances: [])
                service.previousRevision = "\(revision - 1)"
                return service
            }
            tracker.update(services, migrations: try await BreakingMigrations.all(in: store), at: 0)
            return tracker.changes.map { $0.handle != nil }
        }
        #expect(try await observe(revision: 1, ["main/1"]) == [])
        #expect(try await observe(revision: 2, ["main/1"]) == [true, true])
        #expect(try await observe(revision: 3, ["main/1", "main/2"]) == [false, true])
        #expect(tracker.changes[0].obstacle?.contains("breaking migration main/2 of cart") == true)
        #expect(try await observe(revision: 4, ["main/1", "main/2"]) == [true, true])
        #expect(try await observe(revision: 4, ["main/1"], of: "unnamed") == [false, false])
    }

    @Test func `a deploy is rolled back and reapplied on a supervisor, and the rollback is not a suspect`() async throws
    {
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        let files = try TemporaryDirectory()
        defer { withExtendedLifetime(files) {} }
        let program: String = files.file("web")
        func install(_ version: String) throws {
            try "#!/bin/sh\necho \(version)\nexec sleep 600\n".write(toFile: program, atomically: true, encoding: .utf8)
            try FileManager.default.setAttributes([.posixPermissions: 0o700], ofItemAtPath: program)
        }
        let plan = ServicePlan("web") { _ in
            ProcessPlan(ProcessCommand(program, environment: [:]), isReady: { true })
        }
        let supervisor = try LocalSupervisor([plan], folder: files.file("data"))
        let runner = StepRunner(
            deployment: supervisor, registry: EmbeddedStore(time: ManualTime().source, logger: logger),
            changeManager: ChangeManager(ConsoleSources(), author: Healer.author, logger: logger))
        var tracker = DeployTracker()
        func expectLog(_ text: String) async throws {
            try await eventually { (try? String(contentsOfFile: supervisor.log(of: "web-1"), encoding: .utf8)) == text }
            tracker.update(supervisor.services(), at: 0)
        }
        try install("good")
        async let _ = supervisor.run()
        try await expectLog("good\n")
        #expect(tracker.changes.isEmpty)
        try install("bad")
        try supervisor.restart(service: "web")
        try await expectLog("good\nbad\n")
        let handle: String = try #require(tracker.changes.first?.handle)
        for _ in 0..<2 { try await runner.run(.rollBack(handle), reason: "test") }
        try await expectLog("good\nbad\ngood\n")
        #expect(tracker.changes.isEmpty)
        try await runner.run(.reapply(handle), reason: "test")
        try await expectLog("good\nbad\ngood\nbad\n")
        try supervisor.restart(service: "web")
        await #expect(throws: DeploymentError.self) { try await runner.run(.rollBack(handle), reason: "test") }
        try await runner.run(.reapply(handle), reason: "test")
        #expect(supervisor.services().first?.revision == "3")
    }
}
