public import ApusCoordination
import ApusKV

extension ConfigAccess {
    /// Returns the last 100 versions of a file, newest first.
    public func history(of path: ConfigPath) async throws -> [ConfigRecord] {
        try require([.read], in: path.scope.namespace)
        return try await records(
            in: ManagedKeys.versions(before: .max, of: path, .record), limit: ConfigCenter.keptVersions)
    }

    /// Returns the changes in a namespace, newest first.
    public func audit(of namespace: String, limit: Int = 100) async throws -> [ConfigRecord] {
        try require([.read], in: namespace)
        return try await limit > 0 ? records(in: .prefix(ManagedKeys.audit(of: namespace)), limit: limit) : []
    }

    /// Returns the file as of a version, or nil if that version deleted it.
    ///
    /// - Throws: `.notFound` for a version that is not kept.
    public func file(_ path: ConfigPath, version: Int) async throws -> ConfigFile? {
        try await file(of: release(path, version: version), gray: false)
    }

    /// Validates `text`, and returns the changes that publishing it would make.
    public func diff(_ path: ConfigPath, to text: String) async throws -> [ConfigDifference] {
        let edit = try await rehearse(path, needing: [.read])
        return try diff(path, edit.release.document, edit.document(text))
    }

    /// Returns the changes between two versions. An `old` of 0 means the state before the first version.
    public func diff(_ path: ConfigPath, from old: Int, to new: Int) async throws -> [ConfigDifference] {
        let before = try await old == 0 ? nil : release(path, version: old).document
        return try await diff(path, before, release(path, version: new).document)
    }

    func release(_ path: ConfigPath, version: Int) async throws -> ConfigRelease {
        try require([.read], in: path.scope.namespace)
        guard let kv = try await manager.store.get(ManagedKeys.version(version, of: path, .content)) else {
            throw ConfigError(.notFound, "\(path) has no version \(version), or it is no longer kept")
        }
        return try kv.decoded()
    }

    func diff(_ path: ConfigPath, _ old: ConfigDocument?, _ new: ConfigDocument?) throws -> [ConfigDifference] {
        try ConfigDifference.between(
            old.map { try open($0, at: path) }, new.map { try open($0, at: path) },
            masked: old?.isSecret == true || new?.isSecret == true)
    }

    private func records(in range: KeyRange, limit: Int) async throws -> [ConfigRecord] {
        let request = RangeRequest(range, limit: limit, sortOrder: .descend, sortTarget: .key)
        return try await manager.store.range(request).kvs.map { try $0.decoded() }
    }
}
