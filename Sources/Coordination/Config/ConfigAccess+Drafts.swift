public import ApusCoordination
import ApusKV

extension ConfigAccess {
    private struct StoredDraft: Codable {
        let document: ConfigDocument
        let baseVersion: Int
        let author: String
    }

    /// Validates a text and saves it as the file's draft. If it replaces a draft, it keeps that draft's base version,
    /// unless `write` expects the current version.
    package func saveDraft(
        _ text: String, of path: ConfigPath, format: ConfigFormat? = nil, secret: Bool = false,
        _ write: ConfigWrite = ConfigWrite()
    ) async throws {
        try await edit(path, .draft, needing: [.edit], write) { edit in
            let key = ManagedKeys.draft(of: path)
            let old = try await edit.transaction.get(key)?.decoded(as: StoredDraft.self)
            let draft = StoredDraft(
                document: try edit.document(
                    text, format: format ?? old?.document.format, secret: secret || old?.document.isSecret == true),
                baseVersion: write.expecting == nil ? old?.baseVersion ?? edit.version : edit.version,
                author: edit.transaction.record.author)
            try edit.transaction.put(key, draft)
        }
    }

    public func draft(of path: ConfigPath) async throws -> ConfigDraft? {
        try require([.read], in: path.scope.namespace)
        guard let stored = try await manager.store.get(ManagedKeys.draft(of: path))?.decoded(as: StoredDraft.self)
        else { return nil }
        return ConfigDraft(
            text: try open(stored.document, at: path).text, format: stored.document.format,
            baseVersion: stored.baseVersion, author: stored.author, isSecret: stored.document.isSecret)
    }

    /// Returns the changes that publishing the draft would make.
    package func diffDraft(of path: ConfigPath) async throws -> [ConfigDifference] {
        var edit = try await rehearse(path, needing: [.read])
        let draft = try await takeDraft(in: &edit)
        return try diff(path, edit.release.document, draft.document)
    }

    package func discardDraft(of path: ConfigPath, _ write: ConfigWrite = ConfigWrite()) async throws {
        _ = try await edit(path, .discard, needing: [.edit], write) { try await takeDraft(in: &$0) }
    }

    /// - Throws: `.conflict` if another version was published since the draft was begun.
    @discardableResult
    package func publishDraft(of path: ConfigPath, gray: GrayRule? = nil, _ write: ConfigWrite = ConfigWrite())
        async throws -> Int
    {
        try await edit(path, .publish, needing: [.publish], write) { edit in
            let draft = try await takeDraft(in: &edit)
            guard draft.baseVersion == edit.version else {
                throw ConfigError(
                    .conflict,
                    "\(path) is at version \(edit.release.version), but the draft is based on \(draft.baseVersion): discard it and begin again"
                )
            }
            return try edit.publish(edit.renewed(draft.document), gray: gray)
        }
    }

    private func takeDraft(in edit: inout FileEdit) async throws -> StoredDraft {
        let key = ManagedKeys.draft(of: edit.path)
        guard let kv = try await edit.transaction.get(key) else {
            throw ConfigError(.notFound, "\(edit.path) has no draft")
        }
        edit.transaction.delete(.key(key))
        return try kv.decoded()
    }
}
