import TestSupport
import Testing

@testable import shop

struct CurlTests {
    /// Each request offers an upgrade to HTTP/2, and the connection is reused whether or not that is accepted.
    @Test func anOfferOfHTTP2LeavesTheConnectionAsItIs() async throws {
        try await ServiceBench.run { bench in
            try await ShopGateway.run(before: [bench.port]) { port in
                for port in [port, bench.port] {
                    let url = "http://127.0.0.1:\(port)/products"
                    let format = "%{http_code} %{http_version} %{num_connects}\n"
                    let output = try await Self.curl(
                        ["--http2", "-sS", "-m", "20", "-w", format]
                            + [url, "\(url)/enamel-mug", url].flatMap { ["-o", "/dev/null", $0] })
                    #expect(output == "200 1.1 1\n200 1.1 0\n200 1.1 0\n")
                }
            }
        }
    }

    private static func curl(_ arguments: [String]) async throws -> String {
        try await ForeignProgram(["curl"] + arguments).outcome().output
    }
}
