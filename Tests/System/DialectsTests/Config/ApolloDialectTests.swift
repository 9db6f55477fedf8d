import ApusConfig
import ApusCoordination
import ApusRPC
import TestSupport
import TestTiers
import Testing

@testable import ApusDialects

struct ApolloDialectTests {
    @Test(.tags(.system)) func `a client from PyPI reads, signs and listens`() async throws {
        try await DialectBench.run { bench in
            try await bench.publish("default/order/default/application.properties", "limit=1")
            try await bench.publish(
                "default/order/default/application.properties", "limit=7", gray: GrayRule(instances: ["127.0.0.7"]))
            try await bench.publish("default/order/prod/application.yml", "limit: 2\ngreeting: 你好")
            try await bench.publish("default/order/default/routes.json", #"{"a": 1}"#)
            try await bench.publish("default/application/default/database.properties", "host=shared\npool=1")
            try await bench.publish("default/order/default/database.properties", "pool=8")
            try await bench.publish("team/order/default/application.properties", "limit=10")
            try await bench.runConfigClient("apollo")
        }
    }

    @Test func `a known release is not sent again, and a deletion is announced`() async throws {
        try await DialectBench.run { bench in
            let (file, target) = ("default/order/default/application.properties", "/configs/order/prod/application")
            try await bench.publish(file, "limit=1")
            try await bench.publish(file, "limit=2", gray: GrayRule(tags: ["canary"]))
            let key = try #require(try await bench.json(target)["releaseKey"].stringValue)
            #expect(try await bench.send("GET", "\(target)?releaseKey=\(key)").status == 304)
            #expect(
                try await bench.json("\(target)?releaseKey=\(key)&label=canary")["configurations"] == ["limit": "2"])

            let poll = """
                /notifications/v2?appId=order&cluster=prod&notifications=%5B%7B%22namespaceName%22:%22application%22,\
                %22notificationId%22:\(try bench.admin.serial(of: bench.path(file)))%7D%5D
                """
            let unchanged = try await bench.held("GET", poll) { bench.pollTime.advance(by: .seconds(60)) }
            let deleted = try await bench.held("GET", poll) { try await bench.admin.delete(bench.path(file)) }
            #expect([unchanged.status, deleted.status] == [304, 200])
            #expect(try await bench.send("GET", target).status == 404)
        }
    }

    @Test func `names match in any letter case, and the exact spelling comes first`() async throws {
        try await DialectBench.run { bench in
            try await bench.publish("default/Order/default/application.properties", "limit=1")
            try await bench.publish("default/Order/Prod/application.properties", "limit=2")
            try await bench.publish("default/Order/prod/application.properties", "limit=3")
            try await bench.publish("default/Order/default/routes.json", "{}")
            try await bench.publish("default/application/default/FX.db.properties", "limit=4")
            try await bench.publish("default/application/default/application.properties", "private=1")
            let cases: [(String, JSONValue)] = [
                ("order/DEFAULT/Application", ["limit": "1"]), ("Order/PROD/application.PROPERTIES", ["limit": "2"]),
                ("ORDER/prod/application", ["limit": "3"]), ("Order/x/application?dataCenter=PROD", ["limit": "2"]),
                ("Order/prod/fx.DB", ["limit": "4"]), ("Order/prod/Routes.JSON", ["content": "{}"]),
            ]
            for (target, expected) in cases {
                #expect(try await bench.json("/configs/\(target)")["configurations"] == expected, "\(target)")
            }

            let file = "default/application/default/FX.db.properties"
            let poll = """
                /notifications/v2?appId=order&cluster=PROD&notifications=%5B%7B%22namespaceName%22:%22fx.DB%22,\
                %22notificationId%22:\(try bench.admin.serial(of: bench.path(file)))%7D%5D
                """
            let changed = try await bench.held("GET", poll) { try await bench.publish(file, "limit=5") }
            #expect(changed.bodyText.contains(#""namespaceName":"fx.DB""#))
        }
    }

    @Test func `the meta server names itself, and bad requests are explained`() async throws {
        try await DialectBench.run { bench in
            let services = try await bench.json("/apollo/team/services/config")
            #expect(services.text.contains("\(bench.url)/apollo/team/\""))
            #expect(try await bench.send("GET", "/openapi/v1/apps").status == 501)
            let entries = Array(
                repeating: "%7B%22namespaceName%22:%22a%22%7D", count: ApolloDialect.maximumWatchedNamespaces + 1)
            for list in ["", "%5B%5D", "%5B1%5D", "%5B\(entries.joined(separator: ","))%5D"] {
                #expect(try await bench.send("GET", "/notifications/v2?appId=a&notifications=\(list)").status == 400)
            }
            let old = ["Authorization": "Apollo order:AAAA", "Timestamp": "1000"]
            #expect(try await bench.send("GET", "/configs/a/b/c", headers: old).bodyText.contains("Timestamp must be"))
        }
    }
}
