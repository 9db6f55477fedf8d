import ApusCoordination
import TestSupport
import Testing

@testable import ApusApp

struct FaultInjectorTests {
    @Test(arguments: [
        (#"{"delayMilliseconds": 60001}"#, "delayMilliseconds"), (#"{"failShare": 1.5}"#, "failShare"),
        (#"{"fail": 1}"#, "fail"), ("[]", "not a JSON object"), ("slow", "not a JSON object"),
    ])
    func `an invalid fault is named`(setting: String, named: String) {
        #expect(FaultInjector.validationError(of: setting)?.contains(named) == true)
    }

    @Test func `a fault is parsed`() throws {
        #expect(try FaultSetting("").delayMilliseconds == 0)
        #expect(try FaultSetting("").failShare == 0)
        #expect(try FaultSetting(#"{"delayMilliseconds": 20, "failShare": 0.5}"#).delayMilliseconds == 20)
        #expect(try FaultSetting(#"{"failShare": 1}"#).failShare == 1)
    }

    @Test func `requests fail once the setting says so, except on exempt paths`() async throws {
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        let store = EmbeddedStore(time: ManualTime().source, logger: logger)
        let faults = FaultInjector(store: store, services: ["seats"], logger: logger)
        var settings = HostSettings()
        settings.port = 0
        let host = ServiceHost("seats", settings: settings, logger: logger, services: [faults]) { router in
            router.add(middleware: faults.middleware(for: "seats", except: "/admin"))
            router.get("/seats") { _, _ in "ok" }
            router.get("/admin") { _, _ in "ok" }
        }
        @Sendable func status(_ path: String) async throws -> Int {
            let request = "GET \(path) HTTP/1.1\r\nHost: localhost\r\n\r\n"
            return try await RawConnection.exchange(request, port: host.boundAddress.port).status
        }
        try await withThrowingTaskGroup(of: Void.self) { group in
            defer { group.cancelAll() }
            group.addTask { try await host.run() }
            #expect(try await status("/seats") == 200)
            try await faults.center.set("seats", to: .string(#"{"failShare": 1}"#))
            try await eventually { try await status("/seats") == 500 }
            #expect(try await status("/admin") == 200)
        }
    }
}
