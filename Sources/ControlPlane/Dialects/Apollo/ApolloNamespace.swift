import ApusConfig
import ApusCoordination

/// What Apollo calls a namespace: a file of an application, looked up in several clusters.
struct ApolloNamespace: Sendable {
    /// Apollo delivers these whole, as the value of the key `content`.
    private static let wholeFileEndings = [".yaml", ".yml", ".json", ".xml", ".txt"]
    /// The files behind a name without an ending; a later one overrides an earlier one.
    private static let itemEndings = [".json", ".yaml", ".yml", ".properties"]

    /// Without `.properties`, which clients may leave out.
    let name: String
    /// The environment is the client's cluster.
    let scope: ConfigScope
    private let dataCenter: String?

    init(_ name: String, in scope: ConfigScope, dataCenter: String?) {
        self.name = name.hasSuffix(".properties") ? String(name.dropLast(".properties".count)) : name
        self.scope = scope
        self.dataCenter = dataCenter
    }

    var isWholeFile: Bool { Self.wholeFileEndings.contains(where: name.hasSuffix) }

    /// Nil if no cluster has it.
    func items(for caller: ConfigCaller) throws -> [ConfigItem]? {
        let files = try applications.flatMap { try nearestFiles(of: $0, for: caller) }
        guard let last = files.last else { return nil }
        if isWholeFile { return [ConfigItem(key: "content", value: last.text)] }
        return files.reduce([]) { $0.overridden(by: $1.items) }
    }

    /// Grows whenever `items` may have changed; 0 if it never existed.
    func notificationID(for caller: ConfigCaller) throws -> Int64 {
        let all = applications.flatMap { application in clusters.flatMap { paths(of: application, in: $0) } }
        return try all.map(caller.access.serial).max() ?? 0
    }

    /// An application overrides what is shared; `application` is always private in Apollo.
    private var applications: [String] {
        name == "application" ? [scope.application] : [ConfigScope.sharedApplication, scope.application]
    }

    private var clusters: [String] {
        [scope.environment, dataCenter].compactMap { $0 == ConfigScope.standard ? nil : $0 } + [ConfigScope.standard]
    }

    private func nearestFiles(of application: String, for caller: ConfigCaller) throws -> [ConfigFile] {
        for cluster in clusters {
            let files = try paths(of: application, in: cluster).compactMap(caller.file)
            if !files.isEmpty { return files }
        }
        return []
    }

    private func paths(of application: String, in cluster: String) -> [ConfigPath] {
        let place = ConfigScope(namespace: scope.namespace, application: application, environment: cluster)
        return (isWholeFile ? [""] : Self.itemEndings).map { ConfigPath(place, name + $0) }
    }
}
