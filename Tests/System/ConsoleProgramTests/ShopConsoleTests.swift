import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system)) struct ShopConsoleTests {
    @Test(.tags(.prove)) func `the order of the opening message is found from a terminal`() async throws {
        let (apus, shop) = (try BuiltProgram.url("apus").path, try BuiltProgram.url("shop").path)
        let folder = try TemporaryDirectory()
        let running = try BackgroundProgram([
            "OTEL_METRIC_EXPORT_INTERVAL=1000", shop, "--port", "0", "--console", "0", "--data", folder.path,
        ])
        try await running.wait(for: "Ctrl-C")
        let url = try #require(running.output.firstMatch(of: /The console is at (http:\S+):/)?.1)
        func ask(_ words: String...) async throws -> String {
            try await ForeignProgram(
                [apus] + words + ["--console", String(url), "--token-file", folder.file("console/token")]
            ).run()
        }
        let journey = try #require(running.output.firstMatch(of: /(?s)SHOP=.*\/orders\/\$ORDER[^\n]*/)?.0)
        let order = try await ForeignProgram(["sh", "-c", "(\(journey)\necho; echo $ORDER) | tail -1"]).run()

        var trace = ""
        try await eventually {
            let all = try await ask("trace", "--text", order)
            for id in Set(all.matches(of: /[0-9a-f]{32}/).map { String($0.0) }) {
                trace = try await ask("trace", id)
                if trace.contains("payment: ") && trace.contains("shop: ") { return true }
            }
            return false
        }
        #expect(trace.contains("shop: POST /orders"))
        try await eventually { try await ask("top").contains(/order +payment/) }
        let top = try await ask("top")
        #expect(top.contains(/shop +POST \/orders/) && top.contains(/shop +order/) && !top.contains("apus-console"))

        // At the default log level, a declined order is logged and a successful one is not.
        try await ForeignProgram([
            "sh", "-c", journey.replacing("4242424242424242", with: "4000000000000002").description,
        ]).run()
        try await eventually { try await ask("logs", "--text", "declined").contains("the saga was compensated") }
        #expect(try await !ask("logs").contains(order))

        let port = try #require(url.split(separator: ":").last)
        let second = try await ForeignProgram([
            shop, "--port", "0", "--console", String(port), "--data", folder.file("b"),
        ]).outcome()
        #expect(second.status == 1 && second.output.contains("choose another one with --console"))
        #expect(try await running.end() == 0)
    }
}
