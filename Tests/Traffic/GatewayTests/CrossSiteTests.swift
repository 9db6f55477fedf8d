import TestSupport
import Testing

@testable import ApusGateway

@Suite struct CrossSiteTests {
    @Test func `a page cannot write through a gateway on the loopback, unless CORS allows it`() async throws {
        let server = try await ScriptedServer.start { _ in .ok("set") }
        let cors = try CORSPolicy(origins: ["https://app.example"])
        try await Harness.run(servers: [server], changing: { $0.cors = cors }) { harness in
            let (own, rebound) = ("localhost:\(harness.port)", "other.example:\(harness.port)")
            for (host, origin, status) in [
                (own, "https://other.example", 403), (rebound, "http://\(rebound)", 403), (own, "http://\(own)", 200),
                (own, "https://app.example", 200), ("shop.example", "https://bank.example", 200),
            ] {
                let response = try await harness.ask("POST /api HTTP/1.1\r\nHost: \(host)\r\nOrigin: \(origin)\r\n\r\n")
                #expect(response.status == status, "\(host) \(origin)")
            }
        }
    }
}
