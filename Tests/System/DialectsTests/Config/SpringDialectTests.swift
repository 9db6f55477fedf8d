import ApusConfig
import ApusCoordination
import ApusRPC
import TestSupport
import TestTiers
import Testing

@testable import ApusDialects

struct SpringDialectTests {
    @Test(.tags(.system)) func `config-client reads settings, files and secrets`() async throws {
        try await DialectBench.run { bench in
            try await bench.publish("default/application/default/application.yml", "region: eu\nserver.port: 1")
            try await bench.publish(
                "default/order/default/application.yml",
                "server: {port: 80, tls: true}\nzip: '01234'\nhosts: [a, b, c, d, e, f, g, h, i, j, k, l]")
            try await bench.publish("default/order/prod/application.yml", "server.port: 443")
            try await bench.publish("default/order/default/nginx.conf", "listen ${server.port}; # grüße")
            try await bench.publish("team/order/default/secrets.properties", "password=hunter2", secret: true)
            try await bench.runConfigClient("spring")
        }
    }

    @Test func `a later profile wins, then the application, then the shared settings`() async throws {
        try await DialectBench.run { bench in
            try await bench.publish("default/application/default/a.yml", "{a: 0, b: 0, c: 0, d: 0, e: '${d}'}")
            try await bench.publish(
                "default/my-app/default/a.yml", "{b: 1, c: 1, d: 1}\n---\nspring.config.activate.on-profile: eu\nf: 1")
            try await bench.publish("default/my-app/prod/a.yml", "{c: 2, d: 2}")
            try await bench.publish("default/application/eu/a.yml", "d: 3")
            try await bench.publish("default/application/eu/a.yml", "d: 4", gray: GrayRule(instances: ["i-1"]))
            let merged = try await bench.json("/spring/my-app-prod,eu.json")
            #expect(["a", "b", "c", "d", "e", "f"].map { merged[$0] } == [0, 1, 2, 3, "3", 1])
            let plain = try await bench.json("/spring/main/my-app-prod.json?resolvePlaceholders=false")
            #expect(plain == ["a": 0, "b": 1, "c": 2, "d": 2, "e": "${d}"])
            let gray = try await bench.send(
                "GET", "/spring/my-app/eu/a.yml?useDefaultLabel", headers: ["Apus-Instance": "i-1"])
            #expect(gray.bodyText == "d: 4")
            #expect(try await bench.json("/spring/nobody/default/master")["propertySources"].elements.count == 1)
            #expect(try await bench.send("POST", "/spring/monitor").status == 501)
            let profiles = String(repeating: "p,", count: SpringEnvironment.maximumNames + 1)
            #expect(try await bench.send("GET", "/spring/my-app/\(profiles)").status == 400)
        }
    }

    @Test func `a document for a cloud platform is served only on that platform`() async throws {
        try await DialectBench.run { bench in
            let text = """
                {a: 0, b: 0, c: 0}
                ---
                spring.config.activate.on-cloud-platform: kubernetes
                a: 1
                ---
                spring.config.activate: {onCloudPlatform: KUBERNETES, on-profile: prod}
                b: 1
                ---
                spring.config.activate.on-cloud-platform: cloud-foundry
                c: 1
                """
            try await bench.publish("default/app/default/a.yml", text)
            #expect(try bench.admin.settings(of: ConfigScope(application: "app")).map(\.value) == ["0", "0", "0"])
            let cases: [(String, String, [JSONValue])] = [
                ("none", "prod", [0, 0, 0]), ("CLOUD_FOUNDRY", "prod", [0, 0, 1]), ("kubernetes", "dev", [1, 0, 0]),
                ("kubernetes", "prod", [1, 1, 0]),
            ]
            for (platform, profile, expected) in cases {
                try await bench.publish("default/application/default/a.yml", "spring.main.cloud-platform: \(platform)")
                let merged = try await bench.json("/spring/app-\(profile).json")
                #expect(["a", "b", "c"].map { merged[$0] } == expected, "\(platform) \(profile)")
            }
            let sources = try await bench.json("/spring/app/dev")["propertySources"].elements
            #expect(sources.map { $0["source"]["a"] } == [1, 0, .null])
        }
    }

    @Test func `the platform is detected as by Spring Boot`() {
        let pod = ["DB_SERVICE_HOST": "10.0.0.1", "DB_SERVICE_PORT": "1"]
        let cases = [(pod, "kubernetes"), (["DB_SERVICE_HOST": "db"], "none"), (["NOMAD_ALLOC_ID": "1"], "nomad")]
        for (environment, name) in cases { #expect(CloudPlatform(environment: environment) == CloudPlatform(name)) }
    }

    @Test(arguments: [
        ("${a}/${b}", "1/1ü"), ("${x:http://${a}}", "http://1"), ("${x:}", ""), ("${k${a}}", "nested"),
        ("${PATH}", "${PATH}"), (#"\${a}"#, "${a}"), ("${a", "${a"), ("${}", "${}"), ("${x:{y:1}}", "{y:1}"),
    ])
    func `placeholders are replaced`(text: String, expected: String) throws {
        var placeholders = SpringPlaceholders(["a": "1", "b": "${a}ü", "k1": "nested"])
        #expect(try placeholders.resolve(text) == expected)
    }

    @Test(arguments: ["${cycle}", "${large}"])
    func `placeholders cannot expand without bound`(text: String) {
        let large = String(repeating: "x", count: SpringPlaceholders.maximumBytes)
        var placeholders = SpringPlaceholders(["cycle": "${cycle}", "large": large])
        #expect(throws: Problem.self) { try placeholders.resolve(text) }
    }
}
