import ApusPrimitives
import AsyncHTTPClient
import Foundation
import TestSupport
import Testing

extension LiveShop {
    /// Customers order while `body` runs; then what they were promised is checked.
    ///
    /// - Returns: as `Record.check`.
    @discardableResult
    func underLoad(
        of count: Int, seed: UInt64, _ body: (Record, inout SeededRandom) async throws -> Void
    ) async throws -> [String: Int] {
        var random = SeededRandom(seed: seed)
        let (client, record) = (HTTPClient(eventLoopGroupProvider: .singleton), Record())
        do {
            try await Operator(of: self, client: client).makeSignUpCheap()
            var customers: [Customer] = []
            for number in 1...count { customers.append(try await Customer("load-\(number)", client: client, url: url)) }
            try await withThrowingTaskGroup(of: Void.self) { group in
                for customer in customers {
                    let shopper = Shopper(customer: customer, record: record, random: random.split())
                    group.addTask { try await shopper.shop() }
                }
                try await body(record, &random)
                record.finish()
                try await group.waitForAll()
            }
            let outcomes = try await record.check(customers, "seed \(seed)")
            try await client.shutdown()
            return outcomes
        } catch {
            try await client.shutdown()
            throw Failure(description: "seed \(seed): \(error)\n\(log)")
        }
    }

    /// Runs a command, which must end with `status` and say `words`.
    static func expect(
        _ status: Int32, _ words: String, _ arguments: String..., location: SourceLocation = #_sourceLocation
    ) async throws {
        let result = try await run(arguments)
        try #require(result.status == status && result.output.contains(words), "\(result)", sourceLocation: location)
    }

    /// A data folder of format 1 after `kill -9`: three customers with three orders each, and one more of Ada on its way.
    static func unpackFirstRelease(to data: String) async throws {
        try FileManager.default.createDirectory(atPath: data, withIntermediateDirectories: true)
        let archive = ForeignProgram.tests.appending(path: "ShopTests/Released/format-1.tar.gz").path
        try await ForeignProgram(["tar", "-xf", archive, "--strip-components=1", "-C", data]).run()
    }
}
