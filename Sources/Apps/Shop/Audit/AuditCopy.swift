import ApusApp
import Foundation

/// A temporary copy of a shop's databases, so that the audit cannot change the originals.
///
/// After a crash, opening a database would write its write-ahead log back, so the log is copied too.
final class AuditCopy: Sendable {
    private static let parts: [ShopPart] = [.user, .cart, .inventory, .payment, .order]

    let folder: URL
    /// Empty for a partitioned shop, whose catalog names its databases.
    let databases: [StoredDatabase]

    /// - Throws: `AppError` with a message for the operator.
    init(of data: URL) async throws {
        let path = data.path(percentEncoded: false)
        var isFolder: ObjCBool = false
        guard FileManager.default.fileExists(atPath: path, isDirectory: &isFolder), isFolder.boolValue else {
            throw AppError("there is no directory \(path)")
        }
        // Held until everything is copied, because a shop that started in between would make the copy inconsistent.
        let lock = try await Self.lock(data)
        defer { withExtendedLifetime(lock) {} }
        let missing = Self.parts.filter {
            !FileManager.default.fileExists(
                atPath: data.appending(path: $0.schema.fileName()).path(percentEncoded: false))
        }
        guard missing.isEmpty else {
            let names = missing.map { $0.schema.fileName() }.joined(separator: ", ")
            throw AppError("\(path) is not the data directory of a complete shop: it has no \(names)")
        }
        folder = FileManager.default.temporaryDirectory.appending(
            path: "shop-audit-\(UUID().uuidString)", directoryHint: .isDirectory)
        do {
            // The copy contains customer data, so only its owner may read it.
            try FileManager.default.createDirectory(
                at: folder, withIntermediateDirectories: true, attributes: [.posixPermissions: NSNumber(value: 0o700)])
            databases = try await Self.open(data, in: folder)
        } catch {
            try? FileManager.default.removeItem(at: folder)
            throw error as? AppError ?? AppError("cannot open the databases of \(path): \(error)")
        }
    }

    deinit {
        for stored in databases { stored.close() }
        try? FileManager.default.removeItem(at: folder)
    }

    /// Keeps a shop from starting on the directory. Returns nil if it has no lock file, and does not create one.
    private static func lock(_ data: URL) async throws -> FileLock? {
        let path = DataDirectory.lockPath(in: data)
        guard FileManager.default.fileExists(atPath: path) else { return nil }
        do {
            // This waits briefly, because another audit may hold the lock.
            return try await FileLock(path, isOwner: false)
        } catch let held as FileLock.HeldError {
            throw AppError(
                "a shop is running on \(data.path(percentEncoded: false)) (process \(held.owner)) and "
                    + "processing orders; stop it first", cause: held)
        } catch {
            throw AppError("cannot lock \(path): \(error)")
        }
    }

    private static func open(_ data: URL, in folder: URL) async throws -> [StoredDatabase] {
        if DataDirectory.hasPartitions(in: data) {
            for file in try FileManager.default.contentsOfDirectory(atPath: data.path) where file.hasSuffix(".db") {
                try copy(file, from: data, to: folder)
            }
            return []
        }
        var databases: [StoredDatabase] = []
        for part in parts {
            let first = try await open(part, shard: 1, data, in: folder)
            databases.append(first)
            // An unreadable database is reported later, when the audit reads it.
            for shard in stride(from: 2, through: (try? await first.shards())?.count ?? 1, by: 1) {
                databases.append(try await open(part, shard: shard, data, in: folder))
            }
        }
        return databases
    }

    private static func copy(_ file: String, from data: URL, to folder: URL) throws {
        for name in [file, file + "-wal"] {
            let source = data.appending(path: name)
            guard FileManager.default.fileExists(atPath: source.path(percentEncoded: false)) else { continue }
            try FileManager.default.copyItem(at: source, to: folder.appending(path: name))
        }
    }

    private static func open(_ part: ShopPart, shard: Int, _ data: URL, in folder: URL) async throws -> StoredDatabase {
        let file = part.schema.fileName(ofShard: shard)
        try copy(file, from: data, to: folder)
        do {
            return try await StoredDatabase(part.schema, shard: shard, of: .shop, at: .directory(folder))
        } catch let failure as AppError {
            throw AppError("cannot open \(file): \(failure.cause.map { "\($0)" } ?? "it is missing")")
        }
    }
}
