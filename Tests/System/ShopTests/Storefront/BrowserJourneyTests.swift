import AsyncHTTPClient
import Foundation
import TestSupport
import TestTiers
import Testing

extension LiveTests {
    @Suite(.tags(.system, .heavy)) struct BrowserJourneyTests {
        @Test(.tags(.prove), .timeLimit(.minutes(10)))
        func `a buyer and a merchant use every page in Chromium, with and without JavaScript`() async throws {
            try await MailServer.run(.startTLS) { server in
                let shop: LiveShop = try await LiveShop(arguments: ["--smtp", server.url])
                try await shop.start()
                try await Operator(of: shop, client: .shared).makeSignUpCheap()
                let arguments: [String] = [
                    shop.url, server.directory.path, try BuiltProgram.url("shop").path, "--data", shop.data,
                ]
                try await ForeignProgram.python(
                    "store_journey.py", arguments, packages: "axe", in: "System/Peers/Storefront"
                ).run()
                try await shop.stop()
                let audit: (status: Int32, output: String) = try await shop.audit()
                #expect(audit.status == 0, "\(audit.output)")
            }
        }
    }
}
