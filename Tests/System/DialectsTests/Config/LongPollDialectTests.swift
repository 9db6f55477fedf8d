import ApusConfig
import ApusCoordination
import TestSupport
import Testing

struct LongPollDialectTests {
    @Test func `a poll is held until its own settings change, or for 30 seconds`() async throws {
        try await DialectBench.run { bench in
            let target = "/apus/config/default/order/prod"
            try await bench.publish("default/order/default/a.yml", "limit: 1\nid: 12345678901234567890")
            let first = try await bench.send("GET", target)
            #expect(first.bodyText == #"{"limit":1,"id":12345678901234567890}"#)
            let known = ["If-None-Match": try #require(first.header("etag"))]

            let unchanged = try await bench.held("GET", target, headers: known) {
                try await bench.publish("default/cart/prod/a.yml", "limit: 5")
                try await bench.publish("default/order/prod/a.yml", "limit: 9", gray: GrayRule(tags: ["canary"]))
                bench.pollTime.advance(by: .seconds(30))
            }
            #expect(unchanged.status == 304)
            #expect(
                try await bench.send("GET", target, headers: ["Apus-Tags": "x, canary"]).bodyText.contains(
                    #""limit":9"#))

            let changed = try await bench.held("GET", target, headers: known) {
                bench.pollTime.advance(by: .seconds(29))
                try await bench.admin.promoteGray(bench.path("default/order/prod/a.yml"))
            }
            #expect(changed.bodyText.contains(#""limit":9"#))
            #expect(try await bench.send("GET", target, headers: known).status == 200)
            #expect(try await bench.send("GET", target + "?wait=31").status == 400)
            #expect(try await bench.send("GET", target + "/b.yml").status == 404)
        }
    }

    @Test func `revoking a token ends its poll`() async throws {
        try await DialectBench.run { bench in
            let target = "/apus/config/team/order/default/motd"
            try await bench.publish("team/order/default/motd", "hello")
            var headers = ["Authorization": "Bearer \(try await bench.protectTeam())"]
            let first = try await bench.send("GET", target, headers: headers)
            #expect(first.bodyText == "hello")
            headers["If-None-Match"] = first.header("etag")
            let ended = try await bench.held("GET", target, headers: headers) {
                try await bench.admin.revoke("ada", in: "team")
            }
            #expect(ended.status == 401)
        }
    }

    @Test(arguments: [true, false])
    func `no route gives a secret or a protected file to a caller without a token`(isSecret: Bool) async throws {
        let targets = [
            "/apus/config/team/order/default", "/apus/config/team/order/default/application.yml",
            "/spring/order/default/team", "/spring/team/order-default.json",
            "/spring/order/default/team/application.yml",
            "/apollo/team/configs/order/default/application", "/apollo/team/configfiles/order/default/application",
            "/apollo/team/configfiles/json/order/default/application",
            "/apollo/team/configfiles/raw/order/default/application.yml",
            "/nacos/v1/cs/configs?tenant=team&group=order&dataId=application.yml",
            "/nacos/v2/cs/config?namespaceId=team&group=order&dataId=application.yml",
        ]
        try await DialectBench.run { bench in
            try await bench.publish("team/order/default/application.yml", "password: hunter2", secret: isSecret)
            for target in targets where isSecret {
                #expect(try await !bench.send("GET", target).bodyText.contains("hunter2"))
            }
            let headers = ["X-Config-Token": try await bench.protectTeam([.read])]
            for target in targets {
                #expect([401, 403].contains(try await bench.send("GET", target).status), "\(target)")
                #expect(try await bench.send("GET", target, headers: headers).bodyText.contains("hunter2"), "\(target)")
            }
        }
    }
}
