import ApusApp
import ApusPrimitives
import Foundation

/// A temporary copy of a shop's databases, so that the audit cannot change the originals.
///
/// After a crash, opening a database would write its write-ahead log back, so the log is copied too.
final class AuditCopy: Sendable {
    private static let parts: [ShopPart] = [.user, .cart, .inventory, .payment, .order]

    let directory: URL

    /// - Throws: `AppError` with a message for the operator.
    init(of data: URL) async throws {
        let path = data.path(percentEncoded: false)
        var isDirectory: ObjCBool = false
        guard FileManager.default.fileExists(atPath: path, isDirectory: &isDirectory), isDirectory.boolValue else {
            throw AppError("there is no directory \(path)")
        }
        // Held until everything is copied, because a shop that started in between would make the copy inconsistent.
        let lock = try await Self.lock(data)
        defer { withExtendedLifetime(lock) {} }
        let missing: [String] = Self.parts.map { $0.schema.fileName() }.filter {
            !FileManager.default.fileExists(atPath: data.appending(path: $0).path)
        }
        guard missing.isEmpty else {
            let names = missing.joined(separator: ", ")
            throw AppError("\(path) is not the data directory of a complete shop: it has no \(names)")
        }
        directory = FileManager.default.temporaryDirectory.appending(
            path: "shop-audit-\(UUID().uuidString)", directoryHint: .isDirectory)
        do {
            // The copy contains customer data, so only its owner may read it.
            try FileManager.default.createDirectory(
                at: directory, withIntermediateDirectories: true,
                attributes: [.posixPermissions: NSNumber(value: 0o700)])
            for file in try FileManager.default.contentsOfDirectory(atPath: data.path)
            where file.hasSuffix(".db") || file.hasSuffix(".db-wal") {
                try FileManager.default.copyItem(at: data.appending(path: file), to: directory.appending(path: file))
            }
        } catch {
            try? FileManager.default.removeItem(at: directory)
            throw AppError("cannot open the databases of \(path): \(ErrorText.describe(error))")
        }
    }

    deinit { try? FileManager.default.removeItem(at: directory) }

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
            throw AppError("cannot lock \(path): \(ErrorText.describe(error))")
        }
    }
}
