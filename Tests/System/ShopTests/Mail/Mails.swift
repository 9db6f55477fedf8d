import ApusSQL
import Foundation
import TestSupport
import Testing

@testable import ApusApp
@testable import shop

/// Reads the mails that the mail service has written to a data directory.
enum Mails {
    private static let timeout = Duration.seconds(120)

    static func names(in data: String) throws -> Set<String> {
        Set(try FileManager.default.contentsOfDirectory(atPath: "\(data)/mail")).subtracting([".drafts"])
    }

    /// Returns the number of mails that wait for the server, in a shop on SQLite.
    static func unsentCount(in data: String) async throws -> Int? {
        let database = try SQLiteDatabase(path: "\(data)/mail.db")
        defer { database.close() }
        return try await database.queryValue(
            "SELECT (SELECT COUNT(*) FROM unsent_mails) + (SELECT COUNT(*) FROM released_mails)")
    }

    /// Waits until each order has ended and has its two mails, and checks that they are complete and the only ones.
    ///
    /// - Parameter database: the URL of PostgreSQL, if the orders are there.
    static func check(in data: String, database: String? = nil) async throws {
        let sites = try await DatabaseSet(.shop, startingAt: DataLocation(database ?? data, from: ""))
        defer { sites.close() }
        var expected: Set<String> = []
        for site in sites.all where site.schema.name == "order" {
            try await eventually(within: timeout) {
                try await OrderStore(database: site.database).openIDs(upTo: 1).isEmpty
            }
            for row in try await site.database.query("SELECT id, status FROM orders") {
                let (id, status) = try (row.decode("id", as: String.self), row.decode("status", as: String.self))
                expected.formUnion(["\(id).placed.eml", "\(id).\(status).eml"])
            }
        }
        for name in expected {
            let path = "\(data)/mail/\(name)"
            try await eventually(within: timeout) { FileManager.default.fileExists(atPath: path) }
            #expect(try String(contentsOfFile: path, encoding: .utf8).hasSuffix("Apus Shop\r\n"))
        }
        #expect(!expected.isEmpty)
        #expect(try names(in: data).subtracting(expected) == [])
    }
}
