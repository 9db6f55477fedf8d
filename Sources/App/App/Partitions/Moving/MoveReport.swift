import ApusRuntime
import Foundation

/// The progress that an owner stores in its control database during a resharding. It is first written when
/// the owner has ended all work on earlier versions of the catalog.
struct MoveReport: Codable, Sendable {
    static let interval: Duration = .milliseconds(500)
    private static let maxAgeMilliseconds: Int64 = 10_000

    let version: Int
    /// Nil in a report whose owner stored no generations; see `PartitionSnapshot.lacksGenerations`.
    var format: Int? = 2
    var writtenAtMilliseconds: Int64 = 0
    /// The number of IDs that this owner has scanned at its sources.
    var scanned: Int = 0
    /// The lasting errors, by the work that they block.
    var problems: [String: String] = [:]

    /// Whether a running owner has written it.
    var isRecent: Bool { WallClock.system.milliseconds - writtenAtMilliseconds < Self.maxAgeMilliseconds }

    static func read(_ connection: any SQLConnection) throws -> MoveReport? {
        try connection.strings("SELECT report FROM apus_partition_progress").first.flatMap {
            try? JSONDecoder().decode(Self.self, from: Data($0.utf8))
        }
    }

    func write(_ connection: any SQLConnection) throws {
        var report = self
        report.writtenAtMilliseconds = WallClock.system.milliseconds
        let text = String(decoding: try JSONEncoder().encode(report), as: UTF8.self)
        try connection.execute(each: [
            "DELETE FROM apus_partition_progress", "INSERT INTO apus_partition_progress (report) VALUES (\(text))",
        ])
    }
}
