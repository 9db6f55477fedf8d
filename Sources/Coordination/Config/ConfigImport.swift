public import ApusCoordination
import Foundation

/// A folder of settings files, and where each belongs in a namespace:
///
///     order/prod/db.yml   application order, environment prod
///     order/db.yml        application order, the default environment
///     order-prod.yml      as in a Spring Cloud Config repository: order/prod/application.yml
public struct ConfigImport: Sendable {
    /// What became of one file.
    public struct Outcome: Hashable, Encodable, Sendable {
        public enum State: String, Encodable, Sendable { case new, changed, unchanged, skipped }

        /// Relative to the folder.
        public var file: String
        /// nil if it was skipped.
        public var path: ConfigPath?
        public var state: State
    }

    public static let usualEnvironments = [
        "dev", "development", "local", "test", "qa", "uat", "staging", "prod", "production",
    ]
    private static let maximumEntries = 10_000

    public var folder: String
    public var namespace: String
    /// The suffixes that are environments: `order-prod.yml` has one, `order-service.yml` has not.
    public var environments = usualEnvironments
    /// Encrypts all files.
    public var isSecret = false
    /// Checks and compares, but publishes nothing.
    public var isDryRun = false

    public init(folder: String, namespace: String = ConfigScope.standard) {
        self.folder = folder
        self.namespace = namespace
    }

    /// Checks all files, then publishes those that differ, one by one.
    ///
    /// - Throws: `ConfigRefusal` `.invalid` with a line for each bad file; then nothing is published.
    public func run(as access: ConfigAccess, note: String = "") async throws -> [Outcome] {
        var (outcomes, flaws) = ([Outcome](), [String]())
        var sources: [ConfigPath: String] = [:]
        var changes: [(path: ConfigPath, text: String, version: Int)] = []
        for file in try files() {
            guard let path = path(of: file) else {
                outcomes.append(Outcome(file: file, state: .skipped))
                continue
            }
            do {
                if let other = sources.updateValue(file, forKey: path) {
                    throw ConfigRefusal.invalid("\(other) is \(path) too")
                }
                let text = try LocalFile.text(at: "\(folder)/\(file)", format: ConfigFormat(fileName: path.name))
                let edit = try await access.rehearse(path, needing: isDryRun ? [.read] : [.edit, .publish])
                if text.isEmpty, try edit.published()?.text.isEmpty == false {
                    throw ConfigRefusal.invalid("the file is empty; to remove its settings, delete \(path)")
                }
                let document = try edit.document(text, secret: isSecret)
                let isSame =
                    try edit.published()?.text == text && document.isSecret == edit.release.isSecret && !edit.isLost
                outcomes.append(
                    Outcome(file: file, path: path, state: isSame ? .unchanged : edit.version == 0 ? .new : .changed))
                if !isSame { changes.append((path, text, edit.version)) }
            } catch let refusal as ConfigRefusal where refusal.code == .invalid {
                flaws.append("\(file): \(refusal)")
            }
        }
        guard flaws.isEmpty else {
            throw ConfigRefusal.invalid((["nothing was imported"] + flaws).joined(separator: "\n"))
        }
        guard !sources.isEmpty else { throw ConfigRefusal.invalid("\(folder) has no settings files") }
        for (path, text, version) in changes where !isDryRun {
            try await access.publish(text, to: path, secret: isSecret, ConfigWrite(note: note, expecting: version))
        }
        return outcomes
    }

    /// Follows links, as a mounted ConfigMap has them. Leaves out hidden files, and what editors and archivers leave behind.
    private func files() throws -> [String] {
        var (pending, found, count) = ([""], [String](), 0)
        while let prefix = pending.popLast() {
            guard let names = try? FileManager.default.contentsOfDirectory(atPath: "\(folder)/\(prefix)") else {
                throw ConfigRefusal.invalid("\(folder)/\(prefix) is not a readable folder")
            }
            count += names.count
            guard count <= Self.maximumEntries else {
                throw ConfigRefusal.invalid("\(folder) has more than \(Self.maximumEntries) entries")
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

    private func path(of file: String) -> ConfigPath? {
        let names = file.split(separator: "/", maxSplits: 2).map { $0.removingPercentEncoding ?? String($0) }
        var scope = ConfigScope(namespace: namespace, application: names[0])
        let name = names[names.count - 1]
        if names.count == 3 { scope.environment = names[1] }
        guard names.count < 3, ConfigFormat(fileName: name) != .text, let dot = name.lastIndex(of: ".") else {
            return names.count == 1 ? nil : ConfigPath(scope, name)
        }
        var stem = String(name[..<dot])
        let profile =
            stem.hasPrefix("application-")
            ? String(stem.trimmingPrefix("application-")) : environments.first { stem.hasSuffix("-\($0)") }
        if let profile { (scope.environment, stem) = (profile, String(stem.dropLast(profile.count + 1))) }
        if names.count == 1 { (scope.application, stem) = (stem, "application") }
        return ConfigPath(scope, stem + name[dot...])
    }
}
