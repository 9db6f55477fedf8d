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
            desk: ChangeDesk(ConsoleSources(), author: Healer.author, logger: logger))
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
