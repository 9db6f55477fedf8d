import ApusConfig
import ApusCoordination
import ApusRPC
import TestSupport
import Testing

@testable import ApusDialects

struct NacosDialectTests {
    private static let instance = "serviceName=order&ip=127.0.0.1&port=7001"

    @Test func `the probes of each version get Nacos's responses`() async throws {
        try await DialectBench.run { bench async throws in
            for probe in ["liveness", "readiness"] {
                #expect(try await bench.send("GET", "/nacos/v1/console/health/\(probe)").bodyText == "OK")
                for path in [
                    "nacos/v2/console/health", "nacos/v3/console/health", "v3/console/health",
                    "nacos/v3/admin/core/state",
                ] {
                    #expect(
                        try await bench.json("/\(path)/\(probe)") == ["code": 0, "message": "success", "data": "ok"])
                }
            }
            #expect(try await bench.send("GET", "/nacos/v1/cs/health").bodyText == "UP")
            #expect(try await bench.json("/nacos/actuator/health") == ["status": "UP"])
        }
    }

    @Test func `native services see an instance until its heartbeats stop`() async throws {
        let time = ManualTime()
        try await DialectBench.run(time: time, configure: { $0.selfPreservation = nil }) { bench in
            let reply = try await bench.send(
                "POST", "/nacos/v2/ns/instance", body: Self.instance + "&weight=0.001&metadata=v%3D1")
            #expect(try JSONValue(parsing: reply.body) == ["code": 0, "message": "success", "data": "ok"])
            try await eventually { bench.directory.instances(of: "order").map(\.weight) == [1] }
            #expect(try await bench.json("/nacos/v1/ns/instance?\(Self.instance)")["metadata"] == ["v": "1"])
            #expect(try await bench.json("/nacos/v1/ns/service/list") == ["count": 1, "doms": ["order"]])
            #expect(try await bench.json("/nacos/v1/ns/instance/list?serviceName=order&namespaceId=dev")["hosts"] == [])
            try await eventually {
                time.advance(by: .milliseconds(500))
                return bench.catalog.registrations(of: "order").isEmpty
            }
            #expect(
                try await bench.send("PUT", "/nacos/v1/ns/instance/beat?\(Self.instance)").bodyText.contains("20404"))
        }
    }

    @Test func `a listener gets its response at a relevant change, or just before its timeout`() async throws {
        try await DialectBench.run { bench in
            let poll = "/nacos/v1/cs/configs/listener?Listening-Configs=motd%02order:prod%02%01"
            let publish = "/nacos/v1/cs/configs?dataId=motd&group=order:prod&content=hello"
            let headers = ["Long-Pulling-Timeout": "30000"]
            let unchanged = try await bench.held("POST", poll, headers: headers) {
                try await bench.send("POST", publish, headers: ["betaIps": "127.0.0.9"])
                bench.pollTime.advance(by: .milliseconds(29_500))
            }
            let changed = try await bench.held("POST", poll, headers: headers) {
                try await bench.send("POST", publish, headers: ["betaIps": "127.0.0.9,127.0.0.1"])
            }
            #expect([unchanged.bodyText, changed.bodyText] == ["", "motd%02order%3Aprod%01"])
            #expect(try bench.admin.grayFile(bench.path("default/order/prod/motd"))?.text == "hello")
            try await bench.send("DELETE", publish + "&beta=true")
            #expect(try bench.admin.list().isEmpty)
        }
    }

    @Test func `bad requests change nothing and say what is wrong`() async throws {
        try await DialectBench.run { bench in
            let reader = try await bench.protectTeam([.read])
            for (method, target, status, words) in [
                ("POST", "ns/instance?serviceName=a&ip=127.0.0.1&port=65536", 400, "port must be"),
                ("POST", "ns/instance?\(Self.instance)&weight=nan", 400, "weight must be"),
                ("POST", "ns/instance?\(Self.instance)&metadata=%7B", 400, "metadata must be"),
                ("POST", "ns/instance?\(Self.instance)&groupName=dev@@g", 400, "@@"),
                ("PUT", "ns/instance?\(Self.instance)", 404, "7001"),
                ("GET", "ns/service/list?pageSize=0", 400, "pageSize must be"),
                ("POST", "cs/configs?dataId=a", 400, "content is missing"),
                ("POST", "cs/configs?dataId=a&type=json&content=%7B", 400, "line 1"),
                (
                    "POST", "cs/configs?dataId=a&content=a&tenant=team&accessToken=\(reader)", 403,
                    "ada has no permission"
                ),
                ("GET", "cs/configs?search=blur&tenant=team", 403, "token"),
                ("POST", "cs/configs/listener?Listening-Configs=a%02b%02%02team%01", 403, "token"),
                ("POST", "cs/configs/listener?Listening-Configs=a", 400, "Listening-Configs"),
                ("POST", "auth/login?username=ada&password=guess", 403, "token"),
                ("GET", "console/namespaces", 501, "not supported"),
                ("POST", "ns/service", 501, "not supported"),
            ] {
                let response = try await bench.send(method, "/nacos/v1/\(target)")
                #expect(response.status == status && response.bodyText.contains(words), "\(target): \(response)")
            }
            #expect(
                try await bench.send("POST", "/nacos/v1/cs/configs?dataId=a&content=a", headers: ["Origin": "null"])
                    .status == 403)
            #expect(try bench.admin.list().isEmpty && bench.catalog.services.isEmpty)
        }
    }
}
