import ApusPrimitives
import AsyncHTTPClient
import Foundation
import TestSupport
import Testing

extension LiveShop {
    /// Runs `Shopper.crowd` against this shop.
    @discardableResult
    func underLoad(
        of count: Int, seed: UInt64, _ body: (Record, inout SeededRandom) async throws -> Void
    ) async throws -> [String: Int] {
        do {
            let settings = try Operator(of: self, client: .shared).url
            return try await Shopper.crowd(of: count, at: GatewayPool([url]), settings: settings, seed: seed, body)
        } catch {
            throw Failure(description: "\(error)\n\(log)")
        }
    }

    /// Runs a command, which must exit with `status` and print `words`.
    static func expect(
        _ status: Int32, _ words: String, _ arguments: String..., location: SourceLocation = #_sourceLocation
    ) async throws {
        let result = try await run(arguments)
        try #require(result.status == status && result.output.contains(words), "\(result)", sourceLocation: location)
    }

    /// Unpacks data of format 1 after `kill -9`: three customers with three orders each, and an open one of Ada.
    static func unpackFirstRelease(to data: String) async throws {
        try FileManager.default.createDirectory(atPath: data, withIntermediateDirectories: true)
        let archive: String = SampleDirectory.archive(of: "format-1/shop-data")
        try await ForeignProgram(["tar", "-xf", archive, "--strip-components=1", "-C", data]).run()
    }
}
