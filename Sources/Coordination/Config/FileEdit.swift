import ApusCoordination
import ApusKV
import ApusPrimitives
import Crypto
import Foundation

struct FileEdit {
    /// Three documents must fit in one request to the store: the file, its canary release and the copy for the history.
    private static let maximumStoredBytes = 480 * 1024
    private static let maxCanaryNames = 200

    var transaction: ConfigTransaction
    var release: ConfigRelease
    private let access: ConfigAccess
    private let schema: ConfigSchema?
    private let wasSecret: Bool
    /// Whether the store is behind the cache, as after a restore from a backup.
    let isLost: Bool

    var path: ConfigPath { release.path }

    /// The version to compare with `ConfigWrite.expecting`; 0 if the file does not exist.
    var version: Int { release.exists ? release.version : 0 }

    init(
        _ path: ConfigPath, by access: ConfigAccess, needing permissions: [ConfigPermission],
        in transaction: ConfigTransaction
    ) async throws {
        try access.require(permissions, in: path.scope.namespace)
        try ConfigAccess.check(path.scope.application, as: "application")
        try ConfigAccess.check(path.scope.environment, as: "environment")
        try ConfigAccess.check(path.name, as: "file name")
        var transaction = transaction
        let known = access.manager.mirror.contents[path.scope].release(at: path) ?? ConfigRelease(path: path)
        let kv = try await transaction.get(ConfigLayout.key(of: path))
        let stored =
            (try? kv?.decoded(as: ConfigRelease.self)).flatMap { $0.path == path ? $0 : nil }
            ?? ConfigRelease(path: path)
        isLost = known.serial > stored.serial
        release = isLost ? known : stored
        schema = try await transaction.get(ConfigLayout.schemaKey(of: path.scope))?.decoded(as: ConfigSchema.self)
        wasSecret = release.isSecret
        self.access = access
        self.transaction = transaction
        try access.require(permissions, in: path.scope.namespace, secret: wasSecret)
    }

    func published() throws -> ConfigDocument.Body? { try release.document.map { try access.open($0, at: path) } }

    func check(_ write: ConfigWrite) throws {
        if let expected = write.expecting, expected != version, expected != release.version {
            throw ConfigError(.conflict, "\(path) is at version \(release.version), not \(expected)")
        }
        if let md5 = write.expectingMD5, try md5.lowercased() != published()?.md5 ?? "" {
            throw ConfigError(.conflict, "\(path) has changed: its MD5 is not the expected one")
        }
    }

    /// Parses and validates a text. A secret file stays secret.
    func document(_ text: String, format: ConfigFormat? = nil, secret: Bool = false) throws -> ConfigDocument {
        try document(ConfigFileContent(text: text), format: format, secret: secret)
    }

    func document(_ file: ConfigFileContent, format: ConfigFormat? = nil, secret: Bool = false) throws -> ConfigDocument
    {
        let text: String = file.text
        let format = format ?? release.format ?? ConfigFormat(fileName: path.name)
        let parsed = try format.documents(in: text)
        try ConfigSchema.check(parsed.joined(), against: schema)
        var body = ConfigDocument.Body(
            text: text, md5: Insecure.MD5.hash(data: Data(text.utf8)).hexDigits,
            items: ConfigFormat.merge(parsed, profiles: [path.scope.environment]))
        body.original = file.original
        let document =
            try secret || wasSecret
            ? ConfigDocument(format: format, sealed: seal(body)) : ConfigDocument(format: format, plain: body)
        let size = try ConfigLayout.encode(document).count
        guard size <= Self.maximumStoredBytes else {
            throw ConfigError.invalid(
                "the file takes \(size) bytes with its \(body.items.count) keys, the limit is \(Self.maximumStoredBytes); split it"
            )
        }
        return document
    }

    /// Validates a stored document against the current schema, and encrypts it with the current key if it is secret.
    func renewed(_ old: ConfigDocument) throws -> ConfigDocument {
        let body: ConfigDocument.Body = try access.open(old, at: path)
        return try document(
            ConfigFileContent(text: body.text, original: body.original), format: old.format, secret: old.isSecret)
    }

    /// Publishes the next version: as a canary for `rule`, or else to all, ending any canary. nil deletes the file.
    mutating func publish(_ document: ConfigDocument?, gray rule: GrayRule? = nil) throws -> Int {
        if let rule, let document {
            try Self.check(rule)
            release.gray = ConfigRelease.Gray(rule: rule, document: document)
            transaction.record.action = .gray
            transaction.record.subject += " for \(rule.description.prefix(200))"
        } else {
            (release.document, release.gray) = (document, nil)
        }
        release.version &+= 1
        release.serial = max(release.serial &+ 1, transaction.record.unixMilliseconds)
        transaction.record.version = release.version
        try transaction.put(ConfigLayout.key(of: path), release)
        try keepVersion(document)
        return release.version
    }

    private mutating func keepVersion(_ document: ConfigDocument?) throws {
        var kept = release
        (kept.document, kept.gray) = (document, nil)
        try transaction.put(ManagedKeys.version(release.version, of: path, .content), kept)
        try transaction.put(ManagedKeys.version(release.version, of: path, .record), transaction.record)
        for part in ManagedKeys.Part.allCases {
            let hasLeftPlainText = part == .content && release.isSecret && !wasSecret
            let end = hasLeftPlainText ? release.version : release.version - ConfigCenter.keptVersions + 1
            if end > 1 { transaction.delete(ManagedKeys.versions(before: end, of: path, part)) }
            if hasLeftPlainText { transaction.delete(.key(ManagedKeys.draft(of: path))) }
        }
    }

    private func seal(_ body: ConfigDocument.Body) throws -> Data {
        try access.require([.read], in: path.scope.namespace, secret: true)
        guard let keyring = access.manager.keyring else {
            throw ConfigError(.noKey, "\(path) is secret: a key file is required to encrypt it")
        }
        return try keyring.seal(Data(ConfigLayout.encode(body).array), path)
    }

    private static func check(_ rule: GrayRule) throws(ConfigError) {
        guard rule != GrayRule(), (0...100).contains(rule.percent) else {
            throw .invalid("a canary release needs tags, instances, or a share from 1 to 100 percent")
        }
        guard rule.tags.count + rule.instances.count <= maxCanaryNames else {
            throw .invalid("a canary release names at most \(maxCanaryNames) tags and instances")
        }
        for name in rule.tags.union(rule.instances) { try ConfigAccess.check(name, as: "tag or instance") }
    }
}

extension ConfigAccess {
    func edit<Value>(
        _ path: ConfigPath, _ action: ConfigRecord.Action, needing permissions: [ConfigPermission],
        _ write: ConfigWrite,
        _ body: (inout FileEdit) async throws -> Value
    ) async throws -> Value {
        try await transact(action, "\(path)", in: path.scope.namespace, write) { transaction in
            var edit = try await FileEdit(path, by: self, needing: permissions, in: transaction)
            defer { transaction = edit.transaction }
            try edit.check(write)
            return try await body(&edit)
        }
    }

    /// Returns an edit that is never committed, for dry runs.
    func rehearse(_ path: ConfigPath, needing permissions: [ConfigPermission]) async throws -> FileEdit {
        try await FileEdit(path, by: self, needing: permissions, in: begin(.publish, "\(path)"))
    }
}
