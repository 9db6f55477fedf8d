import AsyncHTTPClient
import Foundation
import TestSupport
import TestTiers
import Testing

extension LiveTests {
    @Suite(.tags(.system)) struct OAuthFlowTests {
        @Test(.tags(.prove), .timeLimit(.minutes(10)))
        func `authlib, oauthlib and Chromium complete every flow, on the first release's files and on PostgreSQL`()
            async throws
        {
            let database = try await PostgresServer.shared.newDatabase()
            let onFiles = try await LiveShop(arguments: ["--instances", "auth=2"])
            let onServer = try await LiveShop(arguments: ["--instances", "auth=2", "--database", database])
            try await LiveShop.unpackFirstRelease(to: onFiles.data)
            for shop in [onFiles, onServer] {
                try await shop.start()
                try await Operator(of: shop, client: .shared).makeSignUpCheap()
            }
            try await ForeignProgram([
                ForeignProgram.tests.appending(path: "Traffic/Peers/Gateway/with_oauth").path, "oauth_flows.py",
                BuiltProgram.url("shop").path, onFiles.url, "--data=\(onFiles.data)", onServer.url,
                "--database=\(database)",
            ]).run()
            try await LiveShop.expect(
                0, "verified", "backup", "--data", onServer.data, "--database", database, "--to",
                onServer.data + "-backup")
            for shop in [onFiles, onServer] { try await shop.kill() }
        }
    }
}
