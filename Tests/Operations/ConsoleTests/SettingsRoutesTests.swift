import ApusConsole
import ApusCoordination
import ApusHosting
import Logging
import TestSupport
import Testing

struct SettingsRoutesTests {
    @Test func `a setting is changed, listed and reset over HTTP`() async throws {
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        let store = EmbeddedStore(time: ManualTime().source, logger: logger)
        let center = ConfigCenter(
            store: store, namespace: "seats", defaults: ["hall": .string("small")], logger: logger)
        let live = OperatorSettings()
        live.add(center)
        var settings = HostSettings()
        settings.port = 0
        let host = ServiceHost("admin", settings: settings, logger: logger, services: [center]) {
            live.addRoutes(to: $0)
        }
        @Sendable func send(_ method: String, _ path: String = "", _ body: String = "") async throws -> RawResponse {
            try await RawConnection.exchange(
                "\(method) /internal/settings\(path) HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
                    + "Content-Length: \(body.utf8.count)\r\n\r\n\(body)", port: host.boundAddress.port)
        }
        try await withThrowingTaskGroup(of: Void.self) { group in
            defer { group.cancelAll() }
            group.addTask { try await host.run() }
            #expect(try await send("PUT", "/seats/hall", #"{"value":"large"}"#).status == 200)
            try await eventually { try await send("GET").bodyText.contains(#""value":"large""#) }
            #expect(try await send("DELETE", "/seats/hall").status == 200)
            try await eventually { try await send("GET").bodyText.contains(#""value":"small""#) }
            #expect(try await send("DELETE", "/other/hall").status == 404)
        }
    }
}
