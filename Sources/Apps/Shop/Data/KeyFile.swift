import ApusSQL
import ApusSecurity
import ApusStorage
import Foundation

/// The key of a service: 32 bytes that stay out of its database, so that a copy of that gives no card away.
///
/// The database remembers the key's digest, so that no process works with another one.
struct KeyFile: Sendable {
    private static let length = 32

    let path: String
    private let folder: DiskFolder

    init(of part: ShopPart, in folder: URL) {
        self.folder = DiskFolder(path: folder.path(percentEncoded: false))
        path = folder.appending(path: "\(part.rawValue).key").path(percentEncoded: false)
    }

    static func digest(_ key: [UInt8]) -> String { Secrets.digest(Base64URL.encode(key)) }

    /// Nil when there is no file.
    func read() throws -> [UInt8]? {
        guard FileManager.default.fileExists(atPath: path) else { return nil }
        let file = try DiskFile(path, .read)
        guard try file.size() == Self.length else {
            throw DataFailure("\(path) is not a key of \(Self.length) bytes; restore it from a backup")
        }
        return try file.read(at: 0, count: Self.length)
    }

    /// - Parameters:
    ///   - digest: nil takes any key.
    ///   - signal: the file by which an operator can give the key up.
    func read(matching digest: String?, signal: String? = nil) throws -> [UInt8] {
        let advice =
            "copy it from a host of this shop or from a backup, or name its folder with --keys"
            + (signal.map { "; or, to start afresh with another key, create the empty file \($0)" } ?? "")
        guard let key = try read() else { throw DataFailure("there is no \(path); \(advice)") }
        guard digest == nil || digest == Self.digest(key) else {
            throw DataFailure("\(path) is not the key of this data; \(advice)")
        }
        return key
    }

    /// The key in the file, which is created first if need be (mode 0600). Of several that do so at once, one wins.
    @discardableResult
    func readOrCreate(_ new: [UInt8] = Secrets.randomBytes(length)) throws -> [UInt8] {
        if let key = try read() { return key }
        try ShopFolder.prepare(URL(filePath: folder.path), flag: "--keys")
        do {
            try DiskFolder.create(fileAt: path, with: new)
        } catch {
            guard error.number == EEXIST else { throw error }
        }
        return try read(matching: nil)
    }

    /// The key that the data of `site` is written with.
    ///
    /// Called before the first migration, so that data without a key has lost it.
    func key(for site: DataSite, in installation: ShopInstallation) async throws -> [UInt8] {
        let name = URL(filePath: path).lastPathComponent
        let isGivenUp = installation.isGivenUp(name)
        let (digest, isVacant) = try await site.database.read { (try site.keyDigest($0), try site.isVacant($0)) }
        folder.makePrivate(name)
        return isGivenUp || isVacant
            ? try readOrCreate() : try read(matching: digest, signal: installation.signal(for: name))
    }

    /// Stores the digest of `key` in the migrated database, unless another process was first with another key.
    func record(_ key: [UInt8], at site: DataSite, in installation: ShopInstallation) async throws {
        let name = URL(filePath: path).lastPathComponent
        let isGivenUp = installation.isGivenUp(name)
        if !isGivenUp, try await site.database.read({ try site.keyDigest($0) }) == Self.digest(key) { return }
        let digest = try await site.database.transaction { connection in
            if isGivenUp { try connection.execute("DROP TABLE IF EXISTS shop_key") }
            return try site.keyDigest(orRecord: Self.digest(key), connection)
        }
        _ = try read(matching: digest)
        if isGivenUp { try FileManager.default.removeItem(atPath: installation.signal(for: name)) }
    }
}

extension DataSite {
    func keyDigest(_ connection: any SQLConnection) throws -> String? {
        try tables(connection).contains("shop_key") ? connection.queryValue("SELECT digest FROM shop_key") : nil
    }

    func keyDigest(orRecord digest: String, _ connection: any SQLConnection) throws -> String {
        if let known = try keyDigest(connection) { return known }
        try connection.execute("CREATE TABLE IF NOT EXISTS shop_key (digest TEXT NOT NULL)")
        try connection.execute("INSERT INTO shop_key VALUES (\(digest))")
        return digest
    }
}
