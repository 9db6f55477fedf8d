import ApusConfig
import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusRPC
import Crypto
import Foundation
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

    @Test func `the stored hash of a token opens no secret file, but the token does`() async throws {
        try await DialectBench.run { bench in
            try await bench.publish("team/order/default/application.properties", "limit=1")
            try await bench.publish("team/order/default/login.properties", "password=swordfish", secret: true)
            let token = try await bench.protectTeam([.read])
            let hash = SHA256.hash(data: Array(token.utf8)).hexDigits
            let stored = try await bench.store.list(prefix: "apus/").kvs.map(\.value.text).joined()
            #expect(stored.contains(hash))
            #expect(!stored.contains(token))

            #expect(try await signedRead("application", key: hash, at: bench).status == 200)
            let rejected = try await signedRead("login", key: hash, at: bench)
            #expect(rejected.status == 403)
            #expect(rejected.bodyText.contains("--key-file"))
            #expect(try await signedRead("login", key: token, at: bench).bodyText.contains("swordfish"))

            try await bench.admin.revoke("ada", in: "team")
            #expect(try await signedRead("login", key: token, at: bench).status == 401)
        }
    }

    @Test func `a grant without a keyring is known by its hash alone`() async throws {
        try await DialectBench.run { bench in
            try await bench.publish("team/order/default/application.properties", "limit=1")
            let keyless = ConfigManager(store: bench.store, logger: DialectBench.logger)
            let token = try #require(try await keyless.administrator("test").grant([.read], in: "team", to: "bob"))
            let hash = SHA256.hash(data: Array(token.utf8)).hexDigits
            try await bench.server.context.config.refresh()
            #expect(try await signedRead("application", key: hash, at: bench).status == 200)
            #expect(try await signedRead("application", key: token, at: bench).status == 401)
        }
    }

    private func signedRead(_ name: String, key: String, at bench: DialectBench) async throws -> RawResponse {
        let target = "/apollo/team/configs/order/default/\(name)"
        let timestamp = "\(Int64(Date().timeIntervalSince1970) * 1000)"
        let code = HMAC<Insecure.SHA1>.authenticationCode(
            for: Array("\(timestamp)\n\(target)".utf8), using: SymmetricKey(data: Array(key.utf8)))
        let headers = ["Authorization": "Apollo order:\(Data(code).base64EncodedString())", "Timestamp": timestamp]
        return try await bench.send("GET", target, headers: headers)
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
            #expect(unchanged.status == 304)
            #expect(deleted.status == 200)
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
