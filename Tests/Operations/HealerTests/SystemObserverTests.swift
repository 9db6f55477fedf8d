import ApusConsole
import ApusCoordination
import ApusTelemetryStore
import Logging
import TestSupport
import Testing

@testable import ApusHealer
@testable import ApusHealing

struct SystemObserverTests {
    @Test(arguments: [false, true])
    func `an instance can be drained unless it serves a partition`(isPartitioned: Bool) async throws {
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        let files = try TemporaryDirectory()
        defer { withExtendedLifetime(files) {} }
        let store = EmbeddedStore(time: ManualTime().source, logger: logger)
        for number in 1...2 {
            let label = PartitionAnnouncement(number: number, epoch: 1, slots: [number]).label
            try await ServiceRegistry(store: store, logger: logger).register(
                ServiceInstance(
                    service: "order", id: "order-1-p\(number)", host: "127.0.0.1", port: number, zone: "z\(number)",
                    metadata: isPartitioned ? label.metadata : [:]))
        }
        let directory = ServiceDirectory(store: store, logger: logger)
        async let _ = directory.run()
        try await directory.waitUntilReady()
        var observer = SystemObserver(
            telemetry: try TelemetryStore(folder: files.file("data"), logger: logger), deployment: nil,
            directory: directory,
            timeline: ChangeFollower(ChangeManager(ConsoleSources(), author: "healer", logger: logger)))
        let view = await observer.observe().view
        let cause = Cause(
            kind: .instance, subject: "order-1-p2", service: "order", signals: [.errors], score: 1, reasons: [],
            traceID: nil)
        for action in [Playbook.Action.drain, .failOver] {
            let remediation = try Remediation.plan(action, for: cause, [], view)
            #expect((remediation == nil) == isPartitioned)
        }
    }
}
