import ApusCoordination
import ApusGRPC
import ApusHosting
import ApusPrimitives
import ApusRPC
import Foundation
import Hummingbird
import NIOCore
import TestSupport
import Testing

@testable import ApusDialects

@Suite struct HealthMonitorTests {
    @Test func `HTTP, TCP and gRPC checks follow real servers`() async throws {
        let (time, status, health) = (ManualTime(), Locked(200), GRPCHealth())
        health.set("orders", isServing: true)
        let ports = try await freePorts(2)
        var settings = HostSettings()
        settings.port = ports[0]
        let http = ServiceHost("target", settings: settings, logger: DialectBench.logger) { router in
            router.post("/health") { request, _ in
                Response(status: .init(code: request.headers[.authorization] == "me" ? status.withLock { $0 } : 401))
            }
        }
        let grpc = GRPCServer(
            services: [health.service], settings: GRPCServerSettings(port: ports[1]), logger: DialectBench.logger)
        try await DialectBench.run(time: time) { bench in
            let checks: [JSONValue] = [
                [
                    "HTTP": .string("http://127.0.0.1:\(ports[0])/health"), "Method": "POST",
                    "Header": ["Authorization": ["me"]],
                ],
                ["TCP": .string("127.0.0.1:\(ports[0])")], ["GRPC": .string("127.0.0.1:\(ports[1])/orders")],
            ]
            for (number, var check) in checks.enumerated() {
                check["Interval"] = "5s"
                try await bench.registerWithConsul("\(number)", check: check)
            }
            func reach(_ expected: InstanceHealth...) async throws {
                try await time.pass { bench.directory.allInstances(of: "web").map(\.health) == expected }
            }
            try await withThrowingTaskGroup(of: Void.self) { group in
                defer { group.cancelAll() }
                group.addTask { try await http.run() }
                group.addTask { try await grpc.run() }
                try await reach(.passing, .passing, .passing)
                status.withLock { $0 = 500 }
                health.set("orders", isServing: false)
                try await reach(.critical, .passing, .critical)
                status.withLock { $0 = 429 }
                health.set("orders", isServing: true)
                try await reach(.warning, .passing, .passing)
            }
            try await reach(.critical, .critical, .critical)
        }
    }

    @Test func `a TTL expires although the server that accepted the registration has died`() async throws {
        let time = ManualTime()
        try await DialectBench.run(time: time) { bench in
            try await DialectBench.run(time: time, sharing: bench.store) {
                try await $0.registerWithConsul("a", check: ["TTL": "10s", "Status": "passing"])
            }
            time.advance(by: .seconds(9))
            try await bench.put("/v1/agent/check/pass/service:a")
            let stored = try #require(bench.catalog.registration(service: "web", id: "a"))
            #expect(stored.revision == stored.createRevision, "a heartbeat writes nothing")
            try await time.pass { bench.directory.allInstances(of: "web").map(\.health) == [.critical] }
            #expect(time.now >= .zero + .seconds(19))
            try await bench.put("/v1/agent/check/pass/service:a")
            try await eventually { try await bench.passing() == ["a"] }
        }
    }

    @Test func `instances that fall silent together stay for the time of self-preservation`() async throws {
        let time = ManualTime()
        let settings = { (settings: inout DialectSettings) -> Void in settings.selfPreservation?.duration = .seconds(40)
        }
        try await DialectBench.run(time: time, configure: settings) { bench in
            for id in 0..<20 { try await bench.registerWithEureka("\(id)", seconds: 5) }
            try await time.pass { bench.catalog.services.isEmpty }
            #expect(time.now >= .zero + .seconds(45))
        }
    }
}
