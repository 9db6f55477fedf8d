import ApusConfig
import ApusCoordination
import ApusJSON
import Foundation

/// The settings that Spring Cloud Config serves for applications, profiles and a label.
struct SpringEnvironment {
    /// The maximum number of applications, and of profiles, in one request.
    static let maximumNames = 32
    static let maxLabels: Int = 4
    /// By default, clients send the name of Git's default branch.
    private static let defaultLabels: Set = ["main", "master"]
    private static let detectedPlatform: CloudPlatform = CloudPlatform(environment: ProcessInfo.processInfo.environment)
    private static let platformKeys: Set<String> = [
        "spring.main.cloud-platform", "spring.main.cloudPlatform", "spring.main.cloud_platform",
    ]

    private let name: String
    private let profiles: [String]
    private let label: String?
    private let caller: ConfigCaller
    /// In both lists, the first has precedence.
    private let applications: [String]
    private let directories: [SpringDirectory]

    /// `name`, `profiles` and `label` are comma-separated lists, in which the last entry has precedence.
    ///
    /// - Throws: `Problem` 404 for an unknown label, which makes a client try its next one.
    init(name: String, profiles: String, label: String?, caller: ConfigCaller) throws {
        self.name = name.replacing("(_)", with: "/")
        self.profiles = profiles.commaSeparated
        self.label = label?.replacing("(_)", with: "/")
        self.caller = caller
        let labels: [String] = self.label?.commaSeparated ?? []
        guard max(name.commaSeparated.count, self.profiles.count) <= Self.maximumNames, labels.count <= Self.maxLabels
        else {
            throw Problem.badRequest(
                "At most \(Self.maximumNames) applications, as many profiles and \(Self.maxLabels) labels can be named."
            )
        }
        applications = Self.ranked(self.name.commaSeparated, above: ConfigScope.sharedApplication)
        directories = try (labels.isEmpty ? [ConfigScope.standard] : labels.reversed()).map { label in
            let namespace: String = Self.defaultLabels.contains(label) ? ConfigScope.standard : label
            guard try namespace == ConfigScope.standard || caller.access.hasSettings(in: namespace) else {
                throw Problem.notFound("No such label: \(label)")
            }
            return SpringDirectory(namespace: namespace)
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

    /// Looks for `log-dev.xml` before `log.xml`. Unlike for settings, Spring prefers the first profile here.
    func file(named name: String) throws -> ConfigFile {
        let (stem, suffix): (String, String) = SpringDirectory.split(name)
        let variants: [String] = profiles.map { $0 == ConfigScope.standard ? name : "\(stem)-\($0)\(suffix)" }
        let environments: [String] = Self.ranked(profiles, above: ConfigScope.standard)
        for directory in directories {
            for variant in variants + [name] {
                let scopes: [ConfigScope] = (variant == name ? environments : [ConfigScope.standard]).flatMap {
                    environment in
                    applications.map {
                        ConfigScope(namespace: directory.namespace, application: $0, environment: environment)
                    }
                }
                let own: [ConfigPath] = scopes.map { ConfigPath($0, variant) }
                let imported: [ConfigPath] = directory.paths(of: variant)
                // An application's own `application.yml` had another name in the repository.
                for path in stem == ConfigScope.sharedApplication ? imported + own : own + imported {
                    if let file = try caller.access.file(path, for: caller.audience) { return file }
                }
            }
        }
        throw Problem.notFound("\(self.name) has no file \(name) for these profiles.")
    }

    /// Returns the sources by precedence: files with a profile first, then an application's before the shared ones.
    private func sources() throws -> [(name: String, items: [ConfigItem])] {
        try directories.flatMap { directory -> [(name: String, items: [ConfigItem])] in
            let base: [ConfigFile] = try applications.flatMap { try files(of: $0, profile: nil, in: directory) }
            var active: [String] = profiles
            // A client that has no profile yet expands them itself, and asks again.
            if profiles.first?.lowercased() != ConfigScope.standard {
                active = try SpringProfiles(base.map(\.items)).expanding(profiles)
            }
            let specific: [ConfigFile] = try active.reversed().flatMap { profile in
                try applications.flatMap { try files(of: $0, profile: profile, in: directory) }
            }
            // As in Spring, it is the server's platform that counts, unless a file without a profile names another.
            let platform: CloudPlatform =
                base.flatMap(\.items).first { Self.platformKeys.contains($0.key) }.map { CloudPlatform($0.value) }
                ?? Self.detectedPlatform
            var seen: Set<ConfigPath> = []
            let named: [(name: String, items: [ConfigItem])] = try (specific + base)
                .filter { seen.insert($0.path).inserted }.flatMap { file in
                    try file.sources(profiles: active, platform: platform).enumerated().reversed().map {
                        number, items in
                        (name: "apus:\(file.path)\(number == 0 ? "" : " (document #\(number))")", items: items)
                    }
                }
            return try overrides(profiles: active, in: directory) + named
        }
        .filter { !$0.items.isEmpty }
    }

    private func overrides(profiles: [String], in directory: SpringDirectory) throws -> [(
        name: String, items: [ConfigItem]
    )] {
        try Self.ranked(profiles, above: ConfigScope.standard).flatMap { profile in
            try applications.map { application in
                let scope: ConfigScope = ConfigScope(
                    namespace: directory.namespace, application: application, environment: profile)
                return ("apus:\(scope)", try caller.access.overrides(in: scope))
            }
        }
    }

    /// Returns the files of this application and profile, and those that the import gave to another pair that is
    /// spelled the same. The first has precedence, and a file can occur twice.
    private func files(of application: String, profile: String?, in directory: SpringDirectory) throws -> [ConfigFile] {
        let own: ConfigScope = ConfigScope(
            namespace: directory.namespace, application: application, environment: profile ?? ConfigScope.standard)
        let others: [ConfigScope] = directory.scopes(ofStem: profile.map { "\(application)-\($0)" } ?? application)
        func files(in scope: ConfigScope) throws -> [ConfigFile] {
            try caller.access.files(in: scope, for: caller.audience).reversed()
        }
        func hasStem(_ stem: String) -> (ConfigFile) -> Bool { { SpringDirectory.split($0.path.name).stem == stem } }
        let all: [ConfigFile] = try profile == ConfigScope.standard ? [] : files(in: own)
        // `api/api.yml` wins over `api/application.yml`, but not over the properties that `set` writes.
        let preferred: [ConfigFile] = all.filter { $0.format == .properties || hasStem(application)($0) }
        return try preferred + all
            + others.filter { $0 != own }.flatMap(files).filter(hasStem(ConfigScope.sharedApplication))
    }

    private static func ranked(_ names: [String], above fallback: String) -> [String] {
        var seen: Set = [fallback]
        return names.reversed().filter { seen.insert($0).inserted } + [fallback]
    }
}
