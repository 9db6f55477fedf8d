import ApusSecurity
import ApusStorage
import ApusText
import Foundation

/// A component's key, from a variable or a file. It stays outside the database, so that a copy of that reveals no secrets.
///
/// The database remembers the key's digest, so that no process works with another one.
struct KeyFile: Sendable {
    private static let length: Int = SecretSource.keyBytes

    let path: String
    private let directory: DiskFolder
    private let layout: DataLayout
    private let variable: String
    private var secrets: SecretSource = SecretSource([:])
    /// False for a replica that keeps no files, and would lose a new key with its directory.
    private var createsKey: Bool = true

    init(_ schema: DatabaseSchema, of layout: DataLayout, with settings: DataSettings) {
        self.init(schema, of: layout, in: settings.keyDirectory)
        secrets = settings.secrets
        createsKey = !settings.usesPostgresEngines
    }

    /// Ignores the variable, as the copy in a backup must.
    init(_ schema: DatabaseSchema, of layout: DataLayout, in directory: URL) {
        self.layout = layout
        variable = layout.identifier("\(schema.name)_key").uppercased()
        self.directory = DiskFolder(path: directory.path(percentEncoded: false))
        path = directory.appending(path: "\(schema.name).key").path(percentEncoded: false)
    }

    static func digest(_ key: [UInt8]) -> String { Secrets.digest(Base64URL.encode(key)) }

    /// Returns nil if there is neither a variable nor a file.
    func read() throws -> [UInt8]? {
        let given: [UInt8]? = try secrets.key(variable)
        guard FileManager.default.fileExists(atPath: path) else { return given }
        let file = try DiskFile(path, .read)
        guard try file.size() == Self.length else {
            throw AppError("\(path) is not a key of \(Self.length) bytes; restore it from a backup")
        }
        let key: [UInt8] = try file.read(at: 0, count: Self.length)
        guard given == nil || given == key else { throw AppError("\(variable) and \(path) differ; remove one") }
        return key
    }

    /// - Parameters:
    ///   - digest: nil accepts any key.
    ///   - signal: the file by which an operator can give the key up.
    func read(matching digest: String?, signal: String? = nil) throws -> [UInt8] {
        let advice =
            "copy it from a host of this \(layout.terms.deployment) or from a backup, "
            + "name its \(layout.terms.directory) with \(layout.terms.keysSetting), "
            + "or set \(variable) to the output of `base64` for that file"
            + (signal.map { "; or, to start afresh with another key, create the empty file \($0)" } ?? "")
        guard let key = try read() else { throw AppError("there is no \(path); \(advice)") }
        guard digest == nil || digest == Self.digest(key) else {
            throw AppError("\(try source) is not the key of this data; \(advice)")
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

    /// Writes the key into a backup, or only its digest if it comes from a variable. Returns notes for the operator.
    func save(matching digest: String?, as copy: KeyFile) throws -> [String] {
        let key: [UInt8] = try read(matching: digest)
        guard try isInVariable else {
            try copy.readOrCreate(key)
            return []
        }
        try DiskFolder.create(fileAt: copy.digestPath, with: Array(Self.digest(key).utf8))
        return ["The key in \(variable) is not included. Keep it, because a restore needs it."]
    }

    /// Takes the key from a backup, or checks this one against the digest there.
    func restore(from copy: KeyFile) throws {
        if let digest = try? String(contentsOfFile: copy.digestPath, encoding: .utf8) {
            guard try read().map(Self.digest) != digest else { return }
            throw AppError("the backup does not include its key; set \(variable) to the value that it had then")
        }
        let key: [UInt8] = try copy.read(matching: nil)
        guard try readOrCreate(key) != key else { return }
        let advice: String = try isInVariable ? "unset it" : "choose another \(layout.terms.directory)"
        throw AppError("\(try source) is the key of another \(layout.terms.deployment); \(advice)")
    }

    private var source: String { get throws { try isInVariable ? variable : path } }
    private var digestPath: String { "\(path)-digest" }
    private var isInVariable: Bool { get throws { try secrets.text(variable) != nil } }

    /// Returns the key that the data of `stored` is written with.
    ///
    /// Call it before migrating, while a new database can still be distinguished from one that has lost its key.
    func key(for stored: StoredDatabase, in installation: DataRecord) async throws -> [UInt8] {
        let name = URL(filePath: path).lastPathComponent
        let isGivenUp = installation.isGivenUp(name)
        let (digest, isVacant) = try await stored.database.read { (try stored.keyDigest($0), try stored.isVacant($0)) }
        directory.makePrivate(name)
        if !createsKey, isGivenUp || isVacant, try read() == nil {
            throw AppError.invalid(
                "set \(variable) to the same key in all replicas; `openssl rand -base64 32` prints one")
        }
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
        try connection.execute("CREATE TABLE IF NOT EXISTS \(raw: keyTable) (digest TEXT NOT NULL PRIMARY KEY)")
        try connection.execute("INSERT INTO \(raw: keyTable) VALUES (\(digest))")
        return digest
    }
}
