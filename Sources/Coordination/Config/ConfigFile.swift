public import ApusCoordination
public import ApusPrimitives

/// A published file, as one reader gets it. Printing it does not show its content.
public struct ConfigFile: Hashable, Sendable, CustomStringConvertible {
    public var path: ConfigPath
    /// Exactly as it was published; empty for a binary file.
    public var text: String
    public var format: ConfigFormat
    public var items: [ConfigItem]
    /// The MD5 of `text`, in hexadecimal.
    public var md5: String
    /// Counts from 1 for each path. Deletions and each step of a canary release count too.
    public var version: Int
    /// The time of the last change in milliseconds since 1970. It always increases, even after the store was restored.
    public var serial: Int64
    public var isSecret: Bool
    public var isGray: Bool
    var original: [UInt8]?

    /// The content of a `.text` file in its original encoding, and of any other in UTF-8.
    public var bytes: [UInt8] { original ?? Array(text.utf8) }
    /// Whether the content is not Unicode, so that only `bytes` has it.
    package var isBinary: Bool { original != nil && text.isEmpty }

    public var description: String { "\(path), version \(version)" }

    /// Returns the items with those of the documents for these profiles.
    package func items(profiles: [String]) throws(ConfigError) -> [ConfigItem] {
        // Most files have no profile-specific documents, and need not be parsed again.
        guard text.lowercased().contains("profile") else { return items }
        return ConfigFormat.merge(try format.documents(in: text, isStored: true), profiles: profiles)
    }

    /// Returns Spring's property sources for these profiles and this platform; the last has precedence.
    ///
    /// A file with a document for a platform is not merged. Spring's clients check the condition again, and one on another
    /// platform would ignore the whole file.
    package func sources(profiles: [String], platform: CloudPlatform) throws(ConfigError) -> [[ConfigItem]] {
        guard text.lowercased().contains("platform"),
            case let documents = try format.documents(in: text, isStored: true),
            documents.joined().contains(where: \.item.isPlatformCondition)
        else { return [try items(profiles: profiles)] }
        return ConfigFormat.active(documents, profiles: profiles, platform: platform)
    }
}

/// A published file, without its content.
public struct ConfigSummary: Hashable, Encodable, Sendable {
    public var path: ConfigPath
    public var format: ConfigFormat
    public var version: Int
    public var serial: Int64
    public var isSecret: Bool
    /// The rule of the canary release in progress.
    public var gray: GrayRule?
}

/// An edit that no service sees yet.
public struct ConfigDraft: Hashable, Sendable {
    public var text: String
    public var format: ConfigFormat
    /// The version on which the draft was begun; 0 for a new file.
    public var baseVersion: Int
    public var author: String
    public var isSecret: Bool
}

/// The reason for a write, and its conditions.
public struct ConfigWrite: Hashable, Sendable {
    /// A note for the audit log; at most 1,000 bytes.
    public var note: String
    /// The version that the file must be at (0: it must not exist); otherwise `ConfigError` `.conflict`.
    public var expecting: Int?
    /// The `ConfigFile.md5` that the file must have; otherwise `ConfigError` `.conflict`.
    public var expectingMD5: String?
    /// A fencing token that the write's transaction checks. A stale one throws `CoordinationError` `.fenced`.
    public var fence: FencingToken?

    public init(note: String = "", expecting: Int? = nil, expectingMD5: String? = nil, fence: FencingToken? = nil) {
        self.note = note
        self.expecting = expecting
        self.expectingMD5 = expectingMD5
        self.fence = fence
    }
}

/// An entry of the audit log.
public struct ConfigRecord: Hashable, Codable, Sendable {
    public enum Action: String, Codable, Sendable {
        case publish, rollback, delete, gray, promote, abort, draft, discard, schema, grant, revoke, open
    }

    public var action: Action
    /// The file, application or holder.
    public var subject: String
    /// The version that the action created.
    public var version: Int?
    public var author: String
    public var note: String
    /// The time of the action, by the writer's clock.
    public var unixMilliseconds: Int64
}
