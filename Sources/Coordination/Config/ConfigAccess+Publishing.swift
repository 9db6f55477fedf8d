public import ApusCoordination

extension ConfigAccess {
    /// Validates and publishes a file.
    ///
    /// - Parameters:
    ///   - format: nil keeps the file's format, or infers that of a new file from its name.
    ///   - secret: encrypts it from now on, and removes the content of its earlier versions.
    ///   - gray: the readers of a canary release. nil publishes to all readers, which ends a canary release.
    @discardableResult
    public func publish(
        _ text: String, to path: ConfigPath, format: ConfigFormat? = nil, secret: Bool = false, gray: GrayRule? = nil,
        _ write: ConfigWrite = ConfigWrite()
    ) async throws -> Int {
        try await publish(ConfigFileContent(text: text), to: path, format: format, secret: secret, gray: gray, write)
    }

    @discardableResult
    package func publish(
        _ file: ConfigFileContent, to path: ConfigPath, format: ConfigFormat? = nil, secret: Bool,
        gray: GrayRule? = nil,
        _ write: ConfigWrite
    ) async throws -> Int {
        try await edit(path, .publish, needing: [.edit, .publish], write) {
            try $0.publish($0.document(file, format: format, secret: secret), gray: gray)
        }
    }

    /// Publishes a properties file with one item changed, added or (nil) removed. Its other lines stay as they are.
    @discardableResult
    public func set(
        _ key: String, to value: String?, in path: ConfigPath, secret: Bool = false,
        _ write: ConfigWrite = ConfigWrite()
    ) async throws -> Int {
        try await edit(path, .publish, needing: [.edit, .publish], write) { edit in
            guard edit.release.format ?? ConfigFormat(fileName: path.name) == .properties else {
                throw ConfigError.invalid("single items are set in .properties files; publish \(path) as a whole")
            }
            guard edit.release.gray == nil else {
                throw ConfigError(.conflict, "\(path) has a canary release: promote or abort it first")
            }
            let text = try PropertiesFile(edit.published()?.text.withoutByteOrderMark ?? "").setting(key, to: value)
            return try edit.publish(edit.document(text, secret: secret))
        }
    }

    /// Deletes a file. `rollback` can restore it.
    public func delete(_ path: ConfigPath, _ write: ConfigWrite = ConfigWrite()) async throws {
        _ = try await edit(path, .delete, needing: [.edit, .publish], write) { edit in
            guard edit.release.exists else { throw ConfigError(.notFound, "there is no file \(path)") }
            return try edit.publish(nil)
        }
    }

    /// Publishes the content of an earlier version to all readers, as a new version.
    @discardableResult
    public func rollback(_ path: ConfigPath, to version: Int, _ write: ConfigWrite = ConfigWrite()) async throws -> Int
    {
        try await edit(path, .rollback, needing: [.publish], write) { edit in
            if write.note.isEmpty { edit.transaction.record.note = "to version \(version)" }
            let document = try await release(path, version: version).document.map(edit.renewed)
            return try edit.publish(document)
        }
    }

    /// Promotes the canary release to all readers.
    @discardableResult
    package func promoteGray(_ path: ConfigPath, _ write: ConfigWrite = ConfigWrite()) async throws -> Int {
        try await edit(path, .promote, needing: [.publish], write) { try $0.publish(canaryDocument(of: $0.release)) }
    }

    /// Aborts the canary release.
    @discardableResult
    package func abortGray(_ path: ConfigPath, _ write: ConfigWrite = ConfigWrite()) async throws -> Int {
        try await edit(path, .abort, needing: [.publish], write) { edit in
            _ = try canaryDocument(of: edit.release)
            return try edit.publish(edit.release.document)
        }
    }

    private func canaryDocument(of release: ConfigRelease) throws -> ConfigDocument {
        guard let gray = release.gray else { throw ConfigError(.notFound, "\(release.path) has no canary release") }
        return gray.document
    }
}
