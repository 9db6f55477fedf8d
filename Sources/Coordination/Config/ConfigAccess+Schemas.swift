public import ApusCoordination
import ApusKV

extension ConfigAccess {
    /// Returns the schema of an application, which all its environments share.
    public func schema(of scope: ConfigScope) async throws -> ConfigSchema? {
        try require([.read], in: scope.namespace)
        return try await manager.store.get(ConfigLayout.schemaKey(of: scope))?.decoded(as: ConfigSchema.self)
    }

    /// Sets or (nil) removes the schema of an application.
    ///
    /// - Throws: `.invalid` if a published file does not fit it.
    package func setSchema(_ schema: ConfigSchema?, of scope: ConfigScope, _ write: ConfigWrite = ConfigWrite())
        async throws
    {
        try require([.edit, .publish], in: scope.namespace)
        try Self.check(scope.application, as: "application")
        try await transact(.schema, "\(scope.namespace)/\(scope.application)", in: scope.namespace, write) {
            guard let schema else { return $0.delete(.key(ConfigLayout.schemaKey(of: scope))) }
            try await manager.refresh()
            for release in try manager.contents[scope].releases.values.sorted(by: { $0.path < $1.path }) {
                try check(release, against: schema)
            }
            try $0.put(ConfigLayout.schemaKey(of: scope), schema)
        }
    }

    private func check(_ release: ConfigRelease, against schema: ConfigSchema) throws {
        for case let file? in [try file(of: release, gray: false), try file(of: release, gray: true)] {
            do {
                try ConfigSchema.check(file.format.documents(in: file.text, isStored: true).joined(), against: schema)
            } catch {
                throw ConfigError.invalid(
                    "\(error.message), in the published \(file.path)", line: error.line, key: error.key)
            }
        }
    }
}
