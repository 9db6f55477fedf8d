import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.prove)) struct StuckSagaTests {
    @Test func `in Chromium, an operator finds a stuck saga by its ID, retries it, and sees it finish`() async throws {
        let folder = try TemporaryDirectory()
        let data: String = folder.file("data")
        let shop = try BackgroundProgram([
            "OTEL_METRIC_EXPORT_INTERVAL=1000", try BuiltProgram.url("shop").path, "--port", "0", "--console", "0",
            "--data", data,
        ])
        try await shop.wait(for: "Ctrl-C")
        let addresses: [String] = try [
            /console is at http:\S+:(\d+):/, /open at (http:\S+)/, /dashboard-1 +(http:\S+)/,
        ]
        .map {
            String(try #require(shop.output.firstMatch(of: $0)).1)
        }
        try await ForeignProgram.python(
            "stuck_saga.py", addresses + [data], packages: "axe", in: "System/Peers/Storefront"
        )
        .run()
        #expect(try await shop.end() == 0)
    }
}
