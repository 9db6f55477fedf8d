package import ApusPrimitives
import Foundation

/// The store keys of published settings. Each application has one prefix, its folder, so a service needs one watch:
///
///     apus/config/<folder>/<key>                        an override in the default environment
///     apus/config/<folder>/.env/<environment>/<key>     one in another
///     apus/config/<folder>/.written                     when each override was set
///     apus/config/<folder>/.files/<environment>/<name>  a `ConfigRelease`
package enum ConfigLayout {
    package static let root = "apus/config/"
    static let files = ".files/"
    static let environments = ".env/"
    static let stamps = ".written"

    /// Returns the application's name in the default namespace, and otherwise `.<namespace>:<application>`.
    package static func folder(of scope: ConfigScope) -> String {
        let name = scope.application
        let isPlain = !name.utf8.contains(UInt8(ascii: "/")) && self.scope(ofFolder: name).application == name
        if isPlain, scope.namespace == ConfigScope.standard { return name }
        return ".\(escaped(scope.namespace)):\(escaped(name))"
    }

    static func scope(ofFolder folder: String) -> ConfigScope {
        let names = folder.dropFirst().split(separator: ":").compactMap(\.removingPercentEncoding)
        guard folder.hasPrefix("."), names.count == 2 else { return ConfigScope(application: folder) }
        return ConfigScope(namespace: names[0], application: names[1])
    }

    static func prefix(of scope: ConfigScope) -> Bytes { Bytes("\(root)\(folder(of: scope))/") }

    package static func key(of path: ConfigPath) -> Bytes { prefix(of: path.scope) + Bytes(entry(of: path)) }

    /// The key of an application's `ConfigSchema`, which is outside its folder, since no service watches it.
    package static func schemaKey(of scope: ConfigScope) -> Bytes {
        Bytes("apus/config-schemas/\(escaped(scope.namespace))/\(escaped(scope.application))")
    }

    /// A file's key within its folder.
    static func entry(of path: ConfigPath) -> String {
        "\(files)\(escaped(path.scope.environment))/\(escaped(path.name))"
    }

    /// The prefix of an environment's overrides within their folder.
    static func overrides(of environment: String) -> String {
        environment == ConfigScope.standard ? "" : "\(environments)\(escaped(environment))/"
    }

    static func override(at entry: String) -> (environment: String, key: String) {
        let parts = entry.split(separator: "/", maxSplits: 2)
        guard entry.hasPrefix(environments), parts.count == 3, let name = parts[1].removingPercentEncoding else {
            return (ConfigScope.standard, entry)
        }
        return (name, String(parts[2]))
    }

    /// Splits a key below `root` into its application's folder and its entry. Returns nil if it is in no folder.
    static func location(of key: Bytes) -> (folder: String, entry: String)? {
        let parts = key.array.dropFirst(root.utf8.count).split(separator: UInt8(ascii: "/"), maxSplits: 1)
        return parts.count == 2 ? (Bytes(parts[0]).text, Bytes(parts[1]).text) : nil
    }

    /// Escapes a name for use as one segment of a key or a path.
    package static func escaped(_ name: String) -> String {
        name.addingPercentEncoding(withAllowedCharacters: unreserved) ?? name
    }

    private static let unreserved = CharacterSet.alphanumerics.union(CharacterSet(charactersIn: "-_."))

    package static func encode(_ value: some Encodable) throws -> Bytes {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return Bytes(try encoder.encode(value))
    }

    package static func decode<Value: Decodable>(_ bytes: Bytes, as type: Value.Type = Value.self) -> Value? {
        try? JSONDecoder().decode(type, from: Data(bytes.array))
    }
}
