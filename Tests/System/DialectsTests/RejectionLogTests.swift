import ApusDNS
import ApusPrimitives
import ApusResilience
import Logging
import NIOCore
import TestSupport
import Testing

@testable import ApusDialects

@Suite struct RejectionLogTests {
    private let lines = Locked<[String]>([])

    private var logger: Logger { Logger(label: "test") { [lines] _ in LogRecorder(lines) } }
    private var rejections: [String] { lines.withLock { $0 }.filter { $0.hasPrefix("rejected a request") } }

    @Test func `each API logs a rejected request with its reason, and without its token`() async throws {
        try await DialectBench.run(logger: logger) { bench in
            _ = try await bench.protectTeam()
            for (method, path, reason) in [
                ("PUT", "/v1/agent/service/register", "Name is missing"), ("GET", "/v1/acl/tokens", "not supported"),
                ("POST", "/eureka/apps/WEB", "status=400"), ("POST", "/nacos/v1/ns/instance", "status=400"),
                ("POST", "/nacos/v1/auth/login", "must be a token"), ("GET", "/spring/a/b/gone", "No such label"),
                ("GET", "/apollo/team/configs/a/default/application", "status=401"),
                ("GET", "/apus/config/team/a/b", "status=401"),
            ] {
                try await bench.send(method, path + "?token=hunter2")
                let line = rejections.last ?? ""
                #expect(line.contains("request=\(method) \(path) ") && line.contains(reason), "\(path): \(line)")
                #expect(line.contains("client=127.0.0.1") && !line.contains("hunter2"))
            }
            try await bench.send("GET", "/v1/kv/missing")
            #expect(rejections.count == 8)
            var settings = bench.server.context.settings
            settings.dnsDomains = ["other"]
            let zone = DNSZone(catalog: bench.catalog, settings: settings, rejections: bench.server.context.rejections)
            _ = zone.respond(to: ByteBuffer(bytes: DNSTests.query), isDatagram: true)
            #expect(rejections.last?.contains("request=DNS consul.service.apus. status=refused") == true)
        }
    }

    @Test func `a flood is counted, and does not hide another route's rejection`() {
        let time = ManualTime()
        let log = RejectionLog(time: time.source, logger: logger)
        func reject(_ route: String) {
            log.record("GET", route: route, status: "400", reason: String(repeating: "x\n", count: 999), client: nil)
        }
        for _ in 0..<RejectionLog.linesPerMinute + 90 { reject("a") }
        reject("b")
        #expect(rejections.count == RejectionLog.linesPerMinute + 1)
        time.advance(by: .seconds(60))
        reject("a")
        #expect(rejections.last?.contains("notLogged=90") == true)
        #expect(rejections.allSatisfy { $0.count < 400 && !$0.contains("\n") })
    }
}
