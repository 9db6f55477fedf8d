import ApusApp
import ApusPrimitives
import Foundation

struct AuditSnapshot: Sendable {
    let location: DataLocation
    private(set) var databases: [AuditDatabase] = []
    private(set) var map = PartitionMap()
    private(set) var isRunning: Bool = false

    /// Calls `body` with a snapshot, and again with a new one if it fails because the partitions have changed.
    ///
    /// The files of a stopped shop are read from a copy, which leaves them unchanged.
    static func open<T>(at location: DataLocation, _ body: (AuditSnapshot) async throws -> T) async throws -> T {
        var snapshot = AuditSnapshot(location: location)
        guard case .directory(let directory) = location else { return try await snapshot.hold(location, body) }
        let copy: AuditCopy
        do {
            copy = try await AuditCopy(of: directory)
        } catch let error as AppError where error.cause is FileLock.HeldError {
            guard DataDirectory.hasPartitions(in: directory) else { throw error }
            snapshot.isRunning = true
            return try await snapshot.hold(location, body)
        }
        defer { withExtendedLifetime(copy) {} }
        do {
            return try await snapshot.hold(.directory(copy.directory), body)
        } catch {
            throw AppError(ErrorText.describe(error).replacing(copy.directory.path, with: directory.path), cause: error)
        }
    }

    private func hold<T>(_ source: DataLocation, _ body: (AuditSnapshot) async throws -> T) async throws -> T {
        try await DataLayout.shop.withSnapshots(at: source) { all, map in
            var held = AuditSnapshot(location: location, map: map, isRunning: isRunning)
            for (stored, snapshot) in all {
                let database = try await AuditDatabase(stored, snapshot: snapshot)
                // A running saga coordinator polls the order database, so it always shows up as a client.
                if !held.isRunning, database.part == .order { held.isRunning = try await stored.hasClients() }
                held.databases.append(database)
            }
            return try await body(held)
        }
    }
}
