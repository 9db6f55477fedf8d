import ApusConfig
import ApusCoordination

/// An Apollo namespace: a file of an application, looked up in several clusters.
///
/// Names match in any letter case, as they do in Apollo's MySQL database.
struct ApolloNamespace: Sendable {
    /// Apollo delivers these files whole, as the value of the key `content`.
    private static let wholeFileEndings = [".yaml", ".yml", ".json", ".xml", ".txt"]
    /// The extensions to try for a name without one. A later file overrides an earlier one.
    private static let itemEndings = [".json", ".yaml", ".yml", ".properties"]

    /// The name without `.properties`, which clients may omit.
    let name: String
    /// The environment is the client's cluster.
    let scope: ConfigScope
    private let dataCenter: String?

    init(_ name: String, in scope: ConfigScope, dataCenter: String?) {
        self.name = name.lowercased().hasSuffix(".properties") ? String(name.dropLast(".properties".count)) : name
        self.scope = scope
        self.dataCenter = dataCenter
    }

    var isWholeFile: Bool { Self.wholeFileEndings.contains(where: name.lowercased().hasSuffix) }

    /// Nil if no cluster has it.
    func items(for caller: ConfigCaller) throws -> [ConfigItem]? {
        let files = try applications.flatMap { try nearestFiles(of: $0, for: caller) }
        guard let last = files.last else { return nil }
        if isWholeFile { return [ConfigItem(key: "content", value: last.text)] }
        return files.reduce([]) { $0.overridden(by: $1.items) }
    }

    /// Increases whenever `items` may have changed; 0 if the namespace never existed.
    func notificationID(for caller: ConfigCaller) throws -> Int64 {
        let all: [ConfigPath] = try applications.flatMap { try candidates(of: $0, for: caller).joined().joined() }
        return try all.map(caller.access.serial).max() ?? 0
    }

    /// An application's own file overrides the shared one. The namespace `application` is always private in Apollo.
    private var applications: [String] {
        name.lowercased() == "application" ? [scope.application] : [ConfigScope.sharedApplication, scope.application]
    }

    private var clusters: [String] {
        [scope.environment, dataCenter].compactMap { $0 == ConfigScope.standard ? nil : $0 } + [ConfigScope.standard]
    }

    private func nearestFiles(of application: String, for caller: ConfigCaller) throws -> [ConfigFile] {
        for cluster in try candidates(of: application, for: caller) {
            let files: [ConfigFile] = try cluster.compactMap { spellings in
                for path in spellings { if let file = try caller.file(path) { return file } }
                return nil
            }
            if !files.isEmpty { return files }
        }
        return []
    }

    /// Returns the stored spellings of each file in each cluster, the closest to the client's first.
    private func candidates(of application: String, for caller: ConfigCaller) throws -> [[[ConfigPath]]] {
        let stored: [ConfigPath] = try caller.access.paths(ofAnyCase: application, in: scope.namespace)
        func names(_ path: ConfigPath) -> [String] { [path.scope.application, path.scope.environment, path.name] }
        let byName: [[String]: [ConfigPath]] = Dictionary(grouping: stored) { names($0).map { $0.lowercased() } }
        return clusters.map { cluster in
            paths(of: application, in: cluster).map { wanted in
                func distance(_ path: ConfigPath) -> Int { zip(names(path), names(wanted)).count { $0 != $1 } }
                return byName[names(wanted).map { $0.lowercased() }, default: []].sorted { distance($0) < distance($1) }
            }
        }
    }

    private func paths(of application: String, in cluster: String) -> [ConfigPath] {
        let candidate = ConfigScope(namespace: scope.namespace, application: application, environment: cluster)
        return (isWholeFile ? [""] : Self.itemEndings).map { ConfigPath(candidate, name + $0) }
    }
}
