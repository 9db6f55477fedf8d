import ApusCoordination
import ApusKV
import ApusPrimitives
import ApusTransactions
import Foundation

/// The latest actions on runs, for the timeline of changes. They are kept in the control plane, and so outlive the runs.
struct RunActionLog: AuditSource {
    private struct Record: Codable {
        let time: Int64
        let author: String
        let action: String
        let subject: String
        let reason: String
        let service: String
        var partition: Int?
        /// Nil for an action on many runs.
        var run: RunReference?
    }

    static let maxRecords: Int = 500
    private static let prefix: String = "apus/runs/actions/"

    let name: String = "runs"
    let store: any CoordinationStore

    func add(_ request: RunRequest, at location: RunLocation) async throws {
        let record = Record(
            time: Date().unixMilliseconds, author: request.by, action: request.action.kind.rawValue,
            subject: "\(location.source.service) \(location.title)" + (request.action.step.map { ", \($0)" } ?? ""),
            reason: request.reason, service: location.source.service, partition: location.source.partition,
            run: location.run)
        try await add(record, id: request.requestID)
    }

    /// Records an action on all runs that `subject` describes.
    func add(_ action: String, on subject: String, id: String, by author: String, reason: String) async throws {
        let record = Record(
            time: Date().unixMilliseconds, author: author, action: action, subject: subject, reason: reason, service: ""
        )
        try await add(record, id: id)
    }

    /// Stores a record once, and deletes the oldest records beyond `maxRecords`.
    private func add(_ record: Record, id: String) async throws {
        _ = try await store.putIfAbsent(Bytes(Self.prefix + id), Bytes(try JSONEncoder().encode(record)))
        let newest = RangeRequest(.prefix(Bytes(Self.prefix)), sortOrder: .descend, sortTarget: .mod, keysOnly: true)
        for old in try await store.range(newest).kvs.dropFirst(Self.maxRecords) { _ = try await store.delete(old.key) }
    }

    func entries() async throws -> [AuditEntry] {
        try await store.list(prefix: Bytes(Self.prefix)).kvs.map { entry in
            let record: Record = try JSONDecoder().decode(Record.self, from: Data(entry.value.array))
            let location: RunLocation? = record.run.map {
                RunLocation(source: .init(service: record.service, partition: record.partition), run: $0)
            }
            return AuditEntry(
                time: Date(unixMilliseconds: record.time), author: record.author, action: record.action,
                subject: record.subject, note: record.reason, link: location?.link() ?? RunListPage.path)
        }
    }
}
