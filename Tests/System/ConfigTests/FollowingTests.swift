import ApusConfig
import ApusCoordination
import ApusHosting
import ApusPrimitives
import ApusResilience
import Hummingbird
import Logging
import TestSupport
import Testing

@Suite struct FollowingTests {
    let bench: ConfigBench
    var admin: ConfigAccess { bench.admin }

    init() async throws { bench = try await ConfigBench() }

    @Test func `a callback follows the default, a file, the environment's file and an override`() async throws {
        let center = bench.center(.production)
        let seen = Locked<[SettingValue]>([])
        try center.onChange(of: "limit") { value in seen.withLock { $0.append(value) } }
        try await running([center]) {
            try await eventually { seen.withLock { $0 } == [1] }
            try await admin.publish(
                "limit: 9", to: ConfigPath(ConfigScope(namespace: "other", application: "order"), "z.yml"))
            try await bench.center().set("limit", to: 9)
            try await admin.publish("limit: 2\nhosts: [a, b]", to: .yaml)
            try await eventually { seen.withLock { $0 } == [1, 2] }
            try await admin.publish(#"{"limit": 3, "hosts": ["c,d"]}"#, to: ConfigPath(.production, "a.json"))
            try await eventually { seen.withLock { $0 } == [1, 2, 3] }
            try await center.set("limit", to: 4)
            try await eventually { seen.withLock { $0 } == [1, 2, 3, 4] }
        }
        #expect(try center.list("hosts") == ["c,d"])
        #expect(center.file("application.yml") == "limit: 2\nhosts: [a, b]")
        try await bench.manager.refresh()
        #expect(try admin.settings(of: .production).map(\.value) == ["c,d", "4"])
    }

    @Test func `a canary release reaches its tags, instances or share, and is promoted or aborted`() async throws {
        let centers = (0..<100).map {
            bench.center(.order, .init(audience: .init(instance: "order-\($0)", tags: $0 < 2 ? ["canary"] : [])))
        }
        func reached() async throws -> Set<Int> {
            for center in centers { try await center.refresh() }
            return Set(centers.indices.filter { centers[$0].value(for: "limit") == 3 })
        }
        try await admin.publish("limit: 2", to: .yaml)
        try await admin.publish("limit: 3", to: .yaml, gray: GrayRule(tags: ["canary"], instances: ["order-7"]))
        #expect(try await reached() == [0, 1, 7])
        try await admin.abortGray(.yaml)
        #expect(try await reached() == [])
        try await admin.publish("limit: 3", to: .yaml, gray: GrayRule(percent: 20))
        let fifth = try await reached()
        #expect((10...30).contains(fifth.count))
        try await admin.publish("limit: 3", to: .yaml, gray: GrayRule(percent: 50))
        #expect(try await reached().isStrictSuperset(of: fifth))
        try await admin.promoteGray(.yaml)
        #expect(try await reached().count == 100)
    }

    @Test func `readers see whole values in order while a writer replaces them`() async {
        let shared = ReadMostly([0, 0])
        await withDiscardingTaskGroup { group in
            group.addTask { for number in 1...20_000 { shared.write([number, number]) } }
            for _ in 0..<2 {
                group.addTask {
                    let seen = (0..<20_000).map { _ in shared.read { $0 } }
                    #expect(zip(seen, seen.dropFirst()).allSatisfy { $0[0] == $0[1] && $0[0] <= $1[0] })
                }
            }
        }
    }

    @Test func `a running host follows its limits, log level and policy`() async throws {
        var settings = HostSettings(environment: ["APUS_CONFIG_ENVIRONMENT": "prod", "APUS_CONFIG_TAGS": "eu, canary"])
        (settings.requestTimeout, settings.readTimeout) = (.seconds(100), .seconds(90))
        let host = ServiceHost("order", store: bench.store, settings: settings, logger: bench.logger) { router in
            router.post("/") { request, context in
                _ = try await request.body.collect(upTo: 100)
                context.logger.debug("in detail")
                return "ok"
            }
        }
        let post = "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\nhello"
        func publish(_ text: String) async throws {
            try await admin.publish(text, to: ConfigPath(.production, "host.yml"), gray: GrayRule(tags: ["canary"]))
        }
        try await running([host]) {
            let port = try await host.boundAddress.port
            let open = try await RawConnection.connect(port: port)
            func exchange() async throws -> RawResponse {
                try await open.send(post)
                return try await open.response(within: .seconds(60))
            }
            #expect(try await exchange().status == 200 && !bench.log.contains("in detail"))
            try await publish("apus: {logLevel: debug, maxBodyBytes: 4}")
            try await eventually { try await exchange().header("connection") == "close" }
            #expect(try await RawConnection.exchange(post, port: port, within: .seconds(60)).status == 413)
            try await eventually { bench.log.contains("request rejected before") }

            try await bench.store.put("apus/config/order/.env/prod/apus.maxBodyBytes", "lots")
            try await eventually { bench.log.contains("apus.maxBodyBytes must be a whole number") }
            #expect(host.currentSettings.maxBodyBytes == 4)
            try await bench.store.delete("apus/config/order/.env/prod/apus.maxBodyBytes")

            try await publish(#"apus.policy: '{"rateLimit": {"permits": 1, "perMilliseconds": 3600000}}'"#)
            try await eventually {
                try await RawConnection.exchange(post, port: port, within: .seconds(60)).status == 429
            }
            try await eventually { host.logger.logLevel == .info }
            try await publish("")
            try await eventually { host.policy.configuration == settings.admission }
        }
    }
}
