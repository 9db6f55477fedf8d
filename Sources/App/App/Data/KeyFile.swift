import ApusSQL
import ApusSecurity
import ApusStorage
import Foundation

/// A component's key. It is stored outside the database, so that a copy of the database reveals no secrets.
///
/// The database remembers the key's digest, so that no process works with another one.
struct KeyFile: Sendable {
    private static let length: Int = 32

    let path: String
    private let directory: DiskFolder
    private let layout: DataLayout

    init(_ schema: DatabaseSchema, of layout: DataLayout, in directory: URL) {
        self.layout = layout
        self.directory = DiskFolder(path: directory.path(percentEncoded: false))
        path = directory.appending(path: "\(schema.name).key").path(percentEncoded: false)
    }

    static func digest(_ key: [UInt8]) -> String { Secrets.digest(Base64URL.encode(key)) }

    /// Returns nil if there is no file.
    func read() throws -> [UInt8]? {
        guard FileManager.default.fileExists(atPath: path) else { return nil }
        let file = try DiskFile(path, .read)
        guard try file.size() == Self.length else {
            throw AppError("\(path) is not a key of \(Self.length) bytes; restore it from a backup")
        }
        return try file.read(at: 0, count: Self.length)
    }

    /// - Parameters:
    ///   - digest: nil accepts any key.
    ///   - signal: the file by which an operator can give the key up.
    func read(matching digest: String?, signal: String? = nil) throws -> [UInt8] {
        let advice =
            "copy it from a host of this \(layout.terms.deployment) or from a backup, "
            + "or name its \(layout.terms.directory) with \(layout.terms.keysSetting)"
            + (signal.map { "; or, to start afresh with another key, create the empty file \($0)" } ?? "")
        guard let key = try read() else { throw AppError("there is no \(path); \(advice)") }
        guard digest == nil || digest == Self.digest(key) else {
            throw AppError("\(path) is not the key of this data; \(advice)")
        }
        return key
    }

    /// Returns the key, after creating a missing file with mode 0600. Concurrent callers get the same key.
    @discardableResult
    func readOrCreate(_ new: [UInt8] = Secrets.randomBytes(length)) throws -> [UInt8] {
        if let key = try read() { return key }
        try DataDirectory(layout, at: URL(filePath: directory.path), setting: layout.terms.keysSetting)
        do {
            try DiskFolder.create(fileAt: path, with: new)
        } catch {
            guard error.number == EEXIST else { throw error }
        }
        return try read(matching: nil)
    }

    /// Returns the key that the data of `stored` is written with.
    ///
    /// Call it before migrating, while a new database can still be distinguished from one that has lost its key.
    func key(for stored: StoredDatabase, in installation: DataRecord) async throws -> [UInt8] {
        let name = URL(filePath: path).lastPathComponent
        let isGivenUp = installation.isGivenUp(name)
        let (digest, isVacant) = try await stored.database.read { (try stored.keyDigest($0), try stored.isVacant($0)) }
        directory.makePrivate(name)
        return isGivenUp || isVacant
            ? try readOrCreate() : try read(matching: digest, signal: installation.signal(for: name))
    }

    /// Stores the digest of `key` in the migrated database, unless another process was first with another key.
    func record(_ key: [UInt8], at stored: StoredDatabase, in installation: DataRecord) async throws {
        let name = URL(filePath: path).lastPathComponent
        let isGivenUp = installation.isGivenUp(name)
        if !isGivenUp, try await stored.database.read({ try stored.keyDigest($0) }) == Self.digest(key) { return }
        let digest = try await stored.database.transaction { connection in
            if isGivenUp { try connection.execute("DROP TABLE IF EXISTS \(raw: stored.keyTable)") }
            return try stored.keyDigest(orRecord: Self.digest(key), connection)
        }
        _ = try read(matching: digest)
        if isGivenUp { try FileManager.default.removeItem(atPath: installation.signal(for: name)) }
    }
}

extension StoredDatabase {
    var keyTable: String { layout.identifier("key") }

    func keyDigest(_ connection: any SQLConnection) throws -> String? {
        try schema.hasKey && tables(connection).contains(keyTable)
            ? connection.queryValue("SELECT digest FROM \(raw: keyTable)") : nil
    }

    func keyDigest(orRecord digest: String, _ connection: any SQLConnection) throws -> String {
        if let known = try keyDigest(connection) { return known }
        try connection.execute("CREATE TABLE IF NOT EXISTS \(raw: keyTable) (digest TEXT NOT NULL)")
        try connection.execute("INSERT INTO \(raw: keyTable) VALUES (\(digest))")
        return digest
    }
}
