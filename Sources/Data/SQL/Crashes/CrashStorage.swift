import Foundation

/// One trap of one unit of work.
struct CrashRecord: Codable, Sendable {
    /// The saga, workflow or delivery.
    let work: String
    /// The step or handler that trapped; each has its own crash count. Empty if this records a parked message.
    let place: String
    /// Nil marks a record in a file that cancels the earlier records of its work.
    let cause: String?
    /// False if it was one of several inputs of a batch.
    let isAlone: Bool
    /// Milliseconds since 1970.
    let time: Int64

    static var now: Int64 { Int64(Date().timeIntervalSince1970 * 1_000) }
    /// Older records are ignored and deleted.
    static var oldest: Int64 { now - 7 * 86_400_000 }
}

/// A database that can store a crash even while the trapped thread is inside one of its transactions.
package protocol CrashStoring: Sendable {
    /// Nil if the database does not outlive the process.
    var crashStorage: CrashStorage? { get }
}

extension SQLiteDatabase: CrashStoring {
    package var crashStorage: CrashStorage? { path.map { .file($0 + "-crashes") } }
}

package enum CrashStorage: CrashStoring {
    /// One JSON object on each line. SQLite needs it, because the trapped thread may be its only writer.
    case file(String)
    /// The table `apus_crashes`. `insert` commits a statement without waiting for other transactions, and blocks meanwhile.
    case table(any SQLDatabase, insert: @Sendable (SQLQuery) -> Void)

    package var crashStorage: CrashStorage? { self }

    /// Blocks, and ignores failures, which only cost one more crash.
    func append(_ record: CrashRecord) {
        switch self {
        case .file(let path):
            guard let json = try? JSONEncoder().encode(record) else { return }
            let descriptor: Int32 = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0o600)
            guard descriptor >= 0 else { return }
            // The leading newline ends a line that a full disk has truncated.
            try? FileHandle(fileDescriptor: descriptor, closeOnDealloc: true).write(contentsOf: Data([0x0A]) + json)
        case .table(_, let insert):
            insert(
                """
                WITH expired AS (DELETE FROM apus_crashes WHERE at_ms < \(CrashRecord.oldest))
                INSERT INTO apus_crashes (id, work, place, cause, is_alone, at_ms)
                VALUES (\(UUID().uuidString), \(record.work), \(record.place), \(record.cause),
                    \(record.isAlone ? 1 : 0), \(record.time))
                ON CONFLICT DO NOTHING
                """)
        }
    }

    func records(of work: String) async throws -> [CrashRecord] {
        switch self {
        case .file(let path):
            let own: [CrashRecord] = Self.records(inFile: path).filter { $0.work == work }
            return Array(own[(own.lastIndex { $0.cause == nil }.map { $0 + 1 } ?? 0)...])
        case .table(let database, _):
            return try await database.query(
                """
                SELECT place, cause, is_alone, at_ms FROM apus_crashes
                WHERE work = \(work) AND at_ms >= \(CrashRecord.oldest) ORDER BY at_ms
                """
            ).map {
                try CrashRecord(
                    work: work, place: $0.decode("place"), cause: $0.decode("cause", as: String.self),
                    isAlone: $0.decode("is_alone", as: Int.self) == 1, time: $0.decode("at_ms"))
            }
        }
    }

    /// Counts the traps of all work.
    func count() async throws -> Int {
        switch self {
        case .file(let path):
            return Self.records(inFile: path).count { !$0.place.isEmpty }
        case .table(let database, _):
            let count: SQLQuery =
                "SELECT COUNT(*) FROM apus_crashes WHERE place <> '' AND at_ms >= \(CrashRecord.oldest)"
            return try await database.query(count).first?.decode(at: 0, as: Int.self) ?? 0
        }
    }

    private static func records(inFile path: String) -> [CrashRecord] {
        guard let data = FileManager.default.contents(atPath: path) else { return [] }
        let all: [CrashRecord] = data.split(separator: 0x0A)
            .compactMap { try? JSONDecoder().decode(CrashRecord.self, from: $0) }
        if let last = all.last, last.time < CrashRecord.oldest { unlink(path) }
        return all.filter { $0.time >= CrashRecord.oldest }
    }

    func forget(_ work: String) async throws {
        guard case .table(let database, _) = self else {
            return append(CrashRecord(work: work, place: "", cause: nil, isAlone: false, time: CrashRecord.now))
        }
        try await database.execute("DELETE FROM apus_crashes WHERE work = \(work)")
    }
}
