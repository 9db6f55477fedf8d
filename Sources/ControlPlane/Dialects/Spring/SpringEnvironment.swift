import ApusConfig
import ApusCoordination
import ApusJSON

/// The settings that Spring Cloud Config serves for applications, profiles and a label.
struct SpringEnvironment {
    /// Of applications, and of profiles, in one request.
    static let maximumNames = 32
    /// Clients send the name of Git's default branch unless told otherwise.
    private static let defaultLabels: Set = ["main", "master"]

    private let name: String
    private let profiles: [String]
    private let label: String?
    private let caller: ConfigCaller

    /// `name` and `profiles` are lists with commas, in which the last has precedence.
    init(name: String, profiles: String, label: String?, caller: ConfigCaller) throws {
        self.name = name.replacing("(_)", with: "/")
        self.profiles = profiles.commaSeparated
        self.label = label?.replacing("(_)", with: "/")
        self.caller = caller
        guard max(name.commaSeparated.count, self.profiles.count) <= Self.maximumNames else {
            throw Problem.badRequest("At most \(Self.maximumNames) applications and as many profiles can be named.")
        }
    }

    /// The JSON that Spring's client reads.
    func document() throws -> String {
        let sources = try sources().map {
            #"{"name":\#(JSONValue.string($0.name).text),"source":\#($0.items.flatJSON)}"#
        }
        .joined(separator: ",")
        return """
            {"name":\(JSONValue.string(name).text),"profiles":\(JSONValue.strings(profiles).text),\
            "label":\((label.map(JSONValue.string) ?? .null).text),"version":"\(sources.fingerprint)","state":null,\
            "propertySources":[\(sources)]}
            """
    }

    func mergedItems() throws -> [ConfigItem] {
        try sources().reversed().reduce([]) { $0.overridden(by: $1.items) }
    }

    func file(named name: String) throws -> ConfigFile {
        for scope in scopes {
            if let file = try caller.file(ConfigPath(scope, name)) { return file }
        }
        throw Problem.notFound("\(self.name) has no file \(name) for these profiles.")
    }

    /// The first has precedence.
    private func sources() throws -> [(name: String, items: [ConfigItem])] {
        let overrides = try scopes.map { (name: "apus:\($0)", items: try caller.access.overrides(in: $0)) }
        let files = try scopes.flatMap { try caller.access.files(in: $0, for: caller.audience).reversed() }.map {
            file in
            // Most files have no documents for profiles, and need no second parsing.
            let items =
                file.text.contains("profile") ? try file.format.items(in: file.text, profiles: profiles) : file.items
            return (name: "apus:\(file.path)", items: items)
        }
        return (overrides + files).filter { !$0.items.isEmpty }
    }

    /// The first has precedence: a profile over none, then an application over what all share.
    private var scopes: [ConfigScope] {
        let namespace = label.flatMap { Self.defaultLabels.contains($0) ? nil : $0 } ?? ConfigScope.standard
        return Self.ranked(profiles, above: ConfigScope.standard).flatMap { profile in
            Self.ranked(name.commaSeparated, above: ConfigScope.sharedApplication).map {
                ConfigScope(namespace: namespace, application: $0, environment: profile)
            }
        }
    }

    private static func ranked(_ names: [String], above fallback: String) -> [String] {
        var seen: Set = [fallback]
        return names.reversed().filter { seen.insert($0).inserted } + [fallback]
    }
}
