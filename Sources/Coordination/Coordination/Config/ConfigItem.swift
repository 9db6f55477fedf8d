/// One value of a file.
public struct ConfigItem: Hashable, Codable, Sendable {
    /// The type that YAML or JSON gave it.
    public enum Kind: String, Codable, Sendable { case string, number, bool, null }

    /// The path to the value: `db.hosts[0].port`.
    public var key: String
    /// Empty for null, and for an empty list or mapping.
    public var value: String
    public var kind: Kind

    public init(key: String, value: String, kind: Kind = .string) {
        self.key = key
        self.value = value
        self.kind = kind
    }
}

extension [ConfigItem] {
    /// Returns these items overridden by `others`. A list is replaced as a whole.
    package func overridden(by others: [ConfigItem]) -> [ConfigItem] {
        func list(of item: ConfigItem) -> Substring {
            let brackets = item.key.indices.lazy.filter { item.key[$0] == "[" }
            let first = brackets.first { item.key[$0...].dropFirst().drop(while: \.isNumber).first == "]" }
            return item.key[..<(first ?? item.key.endIndex)]
        }
        let replaced = Set(others.map(list))
        return filter { !replaced.contains(list(of: $0)) } + others
    }
}

/// The syntax of a file.
public enum ConfigFormat: String, Codable, CaseIterable, Sendable {
    case yaml, json, properties
    /// Anything else: kept as it is, and without items.
    case text

    /// Infers the format from the file's extension.
    public init(fileName: String) {
        let suffix = fileName.split(separator: ".").dropFirst().last?.lowercased() ?? ""
        self = suffix == "yml" ? .yaml : Self(rawValue: suffix) ?? .text
    }
}
