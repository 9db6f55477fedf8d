import ApusConfig
import ApusCoordination
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusDialects

@Suite struct RegistryTokenTests {
    static let token = "0123456789abcdef"
    private let tokens: RegistryTokens

    init() throws {
        tokens = try RegistryTokens(["the-token-of-last-year", Self.token])
    }

    @Test(.tags(.system)) func `py-consul and py-eureka-client work with the token, and not without`() async throws {
        try await DialectBench.run(configure: { $0.registryTokens = tokens }) { bench in
            try await PythonPeer(packages: "registry").run("registry_tokens.py", "\(bench.port)", Self.token)
            #expect(bench.catalog.registrations(of: "web").map(\.instance.id) == ["consul-known", "eureka-known"])
        }
    }

    @Test func `a token is taken from wherever clients put it, and only the status needs none`() async throws {
        let cases: [(target: String, headers: [String: String], status: Int)] = [
            ("/v1/catalog/services?token=\(Self.token)", [:], 200),
            ("/v1/catalog/services", ["Authorization": "Bearer the-token-of-last-year"], 200),
            ("/v1/catalog/services?token=", ["X-Consul-Token": Self.token], 200),
            ("/v1/catalog/services", [:], 403), ("/v1/agent/self?token=\(Self.token.dropLast())", [:], 403),
            ("/v1/kv/status/leader", [:], 403), ("/v1/status/leader", [:], 200), ("/livez", [:], 200),
            ("/eureka/v2/apps", ["Authorization": "Bearer \(Self.token)"], 200),
            ("/eureka/v2/apps", ["Authorization": "Basic !"], 401), ("/eureka/apps/delta", [:], 401),
        ]
        try await DialectBench.run(configure: { $0.registryTokens = tokens }) { bench in
            for (target, headers, status) in cases {
                let response = try await bench.send("GET", target, headers: headers)
                #expect(response.status == status, "\(target): \(response)")
                if status == 401 { #expect(response.header("WWW-Authenticate") == #"Basic realm="Apus""#) }
            }
        }
    }

    @Test func `with tokens, an open namespace needs one of them or a grant`() async throws {
        try await DialectBench.run(configure: { $0.registryTokens = tokens }) { bench in
            let file = ConfigPath(ConfigScope(application: "order"), "application.properties")
            try await bench.admin.publish("password=hunter2", to: file)
            let grant = try #require(try await bench.admin.grant([.read], in: "finance", to: "billing"))
            let nacos = "/nacos/v1/cs/configs?group=order&dataId=application.properties"
            for target in [
                nacos, "/spring/order/default", "/configs/order/default/application",
                "/apus/config/default/order/default", "/apus/config/default/order/default/application.properties",
            ] {
                for (token, isAdmitted) in [("", false), ("wrong", false), (Self.token, true), (grant, true)] {
                    let headers = token.isEmpty ? [:] : ["Authorization": "Bearer \(token)"]
                    let response = try await bench.send("GET", target, headers: headers)
                    #expect(response.bodyText.contains("hunter2") == isAdmitted, "\(target): \(response)")
                }
            }
            #expect(try await bench.send("POST", nacos + "&content=a").status == 403)
            #expect(try bench.admin.file(file)?.text == "password=hunter2")
        }
    }

    @Test func `a web page cannot change even an open registry`() async throws {
        try await DialectBench.run { bench in
            let page = ["Origin": "http://other.test", "Content-Type": "text/plain"]
            let eureka = try await bench.send("POST", "/eureka/apps/WEB", body: EurekaTests.xml, headers: page)
            let consul = try await bench.send("PUT", "/v1/kv/a", headers: page)
            #expect(eureka.status == 403 && consul.status == 403)
            #expect(bench.catalog.services.isEmpty)
        }
    }

    @Test func `a token file may come from any editor, and a bad one is rejected without being quoted`() throws {
        let folder = try TemporaryDirectory()
        func read(_ text: String, as encoding: String.Encoding = .utf8) throws -> RegistryTokens {
            try text.write(toFile: folder.file("tokens"), atomically: false, encoding: encoding)
            return try RegistryTokens(file: folder.file("tokens"))
        }
        #expect(try read("\u{FEFF}\(Self.token)").contains(Self.token))
        #expect(try read("# since May\r\n\r\n\t\(Self.token) \r\n", as: .utf16).contains(Self.token))
        for (text, reason) in [("\n", "no token"), ("\(Self.token)\nhunter2", "token 2 is not 16 to 256")] {
            let message = #expect(throws: CoordinationError.self) { try read(text) }?.message ?? ""
            #expect(message.contains(reason) && !message.contains("hunter2"), "\(message)")
        }
        #expect(throws: CoordinationError.self) { try RegistryTokens(file: folder.file("missing")) }
    }

    @Test func `the settings need either tokens or the choice to serve anonymous callers`() throws {
        var settings = DialectSettings()
        let undecided = #expect(throws: CoordinationError.self) { try settings.validate() }
        #expect(undecided?.message.contains("set DialectSettings.registryTokens") == true)
        settings.allowsAnonymousCallers = true
        try settings.validate()
        settings.registryTokens = try RegistryTokens([Self.token])
        let both = #expect(throws: CoordinationError.self) { try settings.validate() }
        #expect(both?.message.contains("exclude each other") == true)
    }
}
