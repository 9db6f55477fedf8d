package import ApusCoordination
package import ApusText
import Foundation

/// Imports a directory of settings files into a namespace. The path of a file determines its scope:
///
///     order/prod/db.yml   application order, environment prod
///     order/db.yml        application order, the default environment
///     order-prod.yml      as in a Spring Cloud Config repository: order/prod/application.yml
///     logback.xml         shared by all applications: application/default/logback.xml
package struct ConfigImport: Sendable {
    /// The result for one file.
    package struct Outcome: Hashable, Encodable, Sendable {
        package enum State: String, Encodable, Sendable { case new, changed, unchanged, skipped }

        /// The path relative to the imported directory.
        package var file: String
        /// The path in the config center; nil if the file was skipped.
        package var path: ConfigPath?
        package var state: State
        /// Why the file was skipped.
        package var warning: String?
    }

    package static let usualEnvironments = [
        "dev", "development", "local", "test", "qa", "uat", "staging", "prod", "production",
    ]
    private static let maximumEntries = 10_000
    /// Spring's name for the application that all others inherit from, and for a settings file.
    private static let shared: String = "application"

    package var folder: String
    package var namespace: String
    /// The file name suffixes that denote environments, as in `order-prod.yml` but not `order-service.yml`. Spring's
    /// clients get either file both as a profile and as an application.
    package var environments = usualEnvironments
    /// The encoding of the YAML, JSON and properties files that have no byte-order mark.
    package var encoding: TextEncoding = .utf8
    /// Encrypts all files.
    package var isSecret = false
    /// Checks and compares, but publishes nothing.
    package var isDryRun = false

    package init(folder: String, namespace: String = ConfigScope.standard) {
        self.folder = folder
        self.namespace = namespace
    }

    /// Checks all files, then publishes those that differ, one by one.
    ///
    /// - Throws: `ConfigError` `.invalid` with a line for each bad file; then nothing is published.
    package func run(as access: ConfigAccess, note: String = "") async throws -> [Outcome] {
        var (outcomes, errors) = ([Outcome](), [String]())
        var sources: [ConfigPath: String] = [:]
        var changes: [(path: ConfigPath, content: ConfigFileContent, version: Int)] = []
        let files: [String] = try files()
        let stems: Set<Substring> = Set(files.filter { ConfigFormat(fileName: $0) != .text }.map(Self.stem))
        for file in files {
            let path: ConfigPath = path(of: file, among: stems)
            let format: ConfigFormat = ConfigFormat(fileName: path.name)
            do {
                if let other = sources.updateValue(file, forKey: path) {
                    throw ConfigError.invalid("\(other) is \(path) too")
                }
                let content: ConfigFileContent = try LocalFile.content(
                    at: "\(folder)/\(file)", format: format, encoding: encoding)
                let edit = try await access.rehearse(path, needing: isDryRun ? [.read] : [.edit, .publish])
                let published: ConfigDocument.Body? = try edit.published()
                if content.text.isEmpty, content.original == nil,
                    published?.text.isEmpty == false || published?.isBinary == true
                {
                    throw ConfigError.invalid("the file is empty; to remove its settings, delete \(path)")
                }
                let document = try edit.document(content, secret: isSecret)
                let isSame =
                    published?.text == content.text && published?.original == content.original
                    && document.isSecret == edit.release.isSecret && !edit.isLost
                let state: Outcome.State = isSame ? .unchanged : edit.version == 0 ? .new : .changed
                outcomes.append(Outcome(file: file, path: path, state: state))
                if !isSame { changes.append((path, content, edit.version)) }
            } catch let rejection as ConfigError where rejection.code == .invalid {
                // The root of a repository also has files that no client needs, such as a large picture.
                if format == .text, !file.contains("/") {
                    outcomes.append(Outcome(file: file, state: .skipped, warning: rejection.description))
                    continue
                }
                errors.append("\(file): \(rejection)")
            }
        }
        guard errors.isEmpty else {
            throw ConfigError.invalid((["nothing was imported"] + errors).joined(separator: "\n"))
        }
        guard outcomes.contains(where: { $0.state != .skipped }) else {
            throw ConfigError.invalid("\(folder) has no settings files")
        }
        for (path, content, version) in changes where !isDryRun {
            try await access.publish(content, to: path, secret: isSecret, ConfigWrite(note: note, expecting: version))
        }
        return outcomes
    }

    /// Follows links, which a mounted ConfigMap uses. Skips hidden files and the leftovers of editors and archivers.
    private func files() throws -> [String] {
        var (pending, found, count) = ([""], [String](), 0)
        while let prefix = pending.popLast() {
            guard let names = try? FileManager.default.contentsOfDirectory(atPath: "\(folder)/\(prefix)") else {
                throw ConfigError.invalid("\(folder)/\(prefix) is not a readable directory")
            }
            count += names.count
            guard count <= Self.maximumEntries else {
                throw ConfigError.invalid("\(folder) has more than \(Self.maximumEntries) entries")
            }
            for name in names
            where !name.hasPrefix(".") && !name.hasSuffix("~") && !["__MACOSX", "Thumbs.db"].contains(name) {
                let target = URL(filePath: "\(folder)/\(prefix)\(name)").resolvingSymlinksInPath()
                switch (try? FileManager.default.attributesOfItem(atPath: target.path))?[.type] as? FileAttributeType {
                case .typeDirectory?: pending.append("\(prefix)\(name)/")
                // A broken link is reported when it is read.
                case .typeRegular?, .typeSymbolicLink?, nil: found.append(prefix + name)
                default: continue
                }
            }
        }
        return found.sorted()
    }

    private static func stem(of file: String) -> Substring { file[..<(file.lastIndex(of: ".") ?? file.endIndex)] }

    /// - Parameter stems: the paths of all files with keys, without their extensions.
    private func path(of file: String, among stems: Set<Substring>) -> ConfigPath {
        let names = file.split(separator: "/", maxSplits: 2).map { $0.removingPercentEncoding ?? String($0) }
        var scope = ConfigScope(namespace: namespace, application: names.count == 1 ? Self.shared : names[0])
        let name = names[names.count - 1]
        if names.count == 3 { scope.environment = names[1] }
        guard names.count < 3, ConfigFormat(fileName: name) != .text else { return ConfigPath(scope, name) }
        var stem = String(Self.stem(of: name))
        let suffix: Substring = name.dropFirst(stem.count)
        // If `order/order.yml` exists, `order/order-mysql.yml` is a profile, and must not apply to every environment.
        let hasBase: Bool = names.count == 2 && stems.contains("\(names[0])/\(names[0])")
        let base: String? = (hasBase ? [Self.shared, names[0]] : [Self.shared]).first { stem.hasPrefix("\($0)-") }
        let profile: String? =
            base.map { String(stem.dropFirst($0.count + 1)) } ?? environments.first { stem.hasSuffix("-\($0)") }
        // Spring's profile `default` applies only if no other does, unlike the default environment.
        if let profile, profile != ConfigScope.standard || names.count == 2 {
            (scope.environment, stem) = (profile, String(stem.dropLast(profile.count + 1)))
        }
        if names.count == 1 { (scope.application, stem) = (stem, Self.shared) }
        return ConfigPath(scope, stem + suffix)
    }
}
