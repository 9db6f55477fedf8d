public import ApusCoordination
import Foundation

extension ConfigAccess {
    /// Returns the file as `audience` sees it, or nil if there is none.
    public func file(_ path: ConfigPath, for audience: ConfigAudience = ConfigAudience()) throws -> ConfigFile? {
        try folder(of: path.scope).release(at: path).flatMap {
            try file(of: $0, gray: $0.gray?.rule.includes(audience) == true)
        }
    }

    /// Returns the file of the canary release in progress.
    package func grayFile(_ path: ConfigPath) throws -> ConfigFile? {
        try file(path, gray: true)
    }

    /// Returns this environment's own files, highest precedence last, without secrets that the caller may not read.
    public func files(in scope: ConfigScope, for audience: ConfigAudience = ConfigAudience()) throws -> [ConfigFile] {
        try files(of: folder(of: scope).layers(of: scope.environment).filter { $0.path.scope == scope }, for: audience)
    }

    /// Returns the merged settings. Overrides win over this environment's files, and those over the default one's.
    public func settings(of scope: ConfigScope, for audience: ConfigAudience = ConfigAudience()) throws -> [ConfigItem]
    {
        try merge(files(of: folder(of: scope).layers(of: scope.environment), for: audience).map(\.items), in: scope)
    }

    /// Like `settings`, but masks secrets. A secret file that cannot be read appears as one item with the file's name.
    package func maskedSettings(of scope: ConfigScope, for audience: ConfigAudience) throws -> [ConfigItem] {
        let layers = try folder(of: scope).layers(of: scope.environment).compactMap { release -> [ConfigItem]? in
            guard let document = release.document(for: audience) else { return nil }
            let items = try? open(document, at: release.path).items
            guard document.isSecret else { return items }
            return (items?.map(\.key) ?? ["(\(release.path.name))"]).map {
                ConfigItem(key: $0, value: ConfigDifference.mask)
            }
        }
        return try merge(layers, in: scope)
    }

    /// The values of `ConfigCenter.set`, by key.
    package func overrides(in scope: ConfigScope) throws -> [ConfigItem] {
        try folder(of: scope).overrideItems[scope.environment] ?? []
    }

    /// Returns the `ConfigFile.serial` of a file, even a deleted one, or 0 if it never existed.
    package func serial(of path: ConfigPath) throws -> Int64 {
        try folder(of: path.scope).release(at: path)?.serial ?? 0
    }

    /// Returns the files of a namespace, or of all namespaces that the caller may read, sorted by path.
    public func list(namespace: String? = nil) throws -> [ConfigSummary] {
        if let namespace { try require([.read], in: namespace) }
        let releases = try manager.contents.folders.values.flatMap(\.releases.values).filter {
            namespace == nil ? may(.read, in: $0.path.scope.namespace) : $0.path.scope.namespace == namespace
        }
        return releases.sorted { $0.path < $1.path }.compactMap { release in
            release.format.map {
                ConfigSummary(
                    path: release.path, format: $0, version: release.version, serial: release.serial,
                    isSecret: release.isSecret, gray: release.gray?.rule)
            }
        }
    }

    /// Returns the paths of an application's files in all environments, including deleted ones, in order. It ignores the
    /// case of the application's name.
    package func paths(ofAnyCase application: String, in namespace: String) throws -> [ConfigPath] {
        try require([.read], in: namespace)
        let folder: String = ConfigLayout.folder(of: ConfigScope(namespace: namespace, application: application))
        let lowercased: String = folder.lowercased()
        return try manager.contents.folders
            .filter { $0.key.utf8.count == folder.utf8.count && $0.key.lowercased() == lowercased }
            .values.flatMap(\.releases.values).map(\.path).filter { $0.scope.namespace == namespace }.sorted()
    }

    package func hasSettings(in namespace: String) throws -> Bool {
        try require([.read], in: namespace)
        let contents: ConfigMirror.Contents = try manager.contents
        return contents.applications.contains { scope in
            scope.namespace == namespace
                && (contents[scope].releases.values.contains(where: \.exists) || !contents[scope].overrideItems.isEmpty)
        }
    }

    /// The scopes with files or overrides that the caller may read, in order.
    public func scopes() throws -> [ConfigScope] {
        let contents = try manager.contents
        let overridden = contents.applications.filter { may(.read, in: $0.namespace) }.flatMap { scope in
            contents[scope].overrideItems.keys.map {
                ConfigScope(namespace: scope.namespace, application: scope.application, environment: $0)
            }
        }
        return try Set(list().map(\.path.scope) + overridden).sorted()
    }

    func file(_ path: ConfigPath, gray: Bool) throws -> ConfigFile? {
        try folder(of: path.scope).release(at: path).flatMap { try file(of: $0, gray: gray) }
    }

    func file(of release: ConfigRelease, gray: Bool) throws -> ConfigFile? {
        guard let document = gray ? release.gray?.document : release.document else { return nil }
        let body = try open(document, at: release.path)
        return ConfigFile(
            path: release.path, text: body.text, format: document.format, items: body.items, md5: body.md5,
            version: release.version, serial: release.serial, isSecret: document.isSecret, isGray: gray,
            original: body.original.map(Array.init))
    }

    func open(_ document: ConfigDocument, at path: ConfigPath) throws -> ConfigDocument.Body {
        if document.isSecret { try require([.read], in: path.scope.namespace, secret: true) }
        if let body = document.body(at: path, keyring: manager.keyring) { return body }
        throw ConfigError(.noKey, "\(path) is secret: the key file that it was published with is required")
    }

    private func files(of releases: [ConfigRelease], for audience: ConfigAudience) throws -> [ConfigFile] {
        try releases.filter {
            may(.read, in: $0.path.scope.namespace, secret: $0.document(for: audience)?.isSecret == true)
        }
        .compactMap { try file(of: $0, gray: $0.gray?.rule.includes(audience) == true) }
    }

    private func merge(_ layers: [[ConfigItem]], in scope: ConfigScope) throws -> [ConfigItem] {
        try (layers + [overrides(in: scope)]).reduce([]) { $0.overridden(by: $1.filter { $0.kind != .null }) }
    }

    private func folder(of scope: ConfigScope) throws -> SettingsFolder {
        try require([.read], in: scope.namespace)
        return try manager.contents[scope]
    }
}

extension ConfigRelease {
    var isSecret: Bool { document?.isSecret == true || gray?.document.isSecret == true }

    /// The format of the file, or nil if it was deleted.
    var format: ConfigFormat? { (document ?? gray?.document)?.format }
}
