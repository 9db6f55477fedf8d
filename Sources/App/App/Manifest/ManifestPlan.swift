/// The processes of a deployment, which are the same on every platform.
struct ManifestPlan {
    /// A process that runs one component, the partitioned ones, or all of them.
    struct Workload {
        let name: String
        let instance: String
        let arguments: [String]
        let components: [AppDescription.Component]

        var routes: [AppDescription.Route] { components.flatMap(\.routes) }
        var needsTokens: Bool { routes.contains(where: \.needsToken) }

        /// Each secret once, in the order of the names. It is optional only if it is so in all components.
        var secrets: [Secret] {
            let all: [Secret] = components.flatMap { $0.secrets ?? [] }
            return Set(all.map(\.name)).sorted().map { name in
                Secret(name, isOptional: all.allSatisfy { $0.name != name || $0.isOptional })
            }
        }

        /// Each variable once, in the order of the names. It is required if it is so in any component.
        var variables: [AppDescription.Variable] {
            let all: [AppDescription.Variable] = components.flatMap { $0.variables ?? [] }
            return Set(all.map(\.name)).sorted().compactMap { name in
                all.first { $0.name == name && $0.defaultValue == nil } ?? all.first { $0.name == name }
            }
        }
    }

    static let containerPort: Int = 8080
    /// The time between SIGTERM and SIGKILL. A process needs up to 30 seconds to stop.
    static let stopSeconds: Int = 35
    /// The time that a process may take to start, including its migrations.
    static let startSeconds: Int = 300

    let app: AppDescription
    let settings: ManifestSettings

    var image: String { settings.image ?? app.name }
    var hasLogin: Bool { app.hasLogin == true }

    var workloads: [Workload] {
        guard settings.processes else {
            return [Workload(name: app.name, instance: "\(app.name)-1", arguments: ["run"], components: app.components)]
        }
        return app.processGroups.map {
            Workload(
                name: "\(app.name)-\($0.name)", instance: "\($0.name)-1",
                arguments: ["run"] + $0.components.map(\.name),
                components: $0.components)
        }
    }

    /// The proxy in front of the workloads, if they are separate processes and have public routes.
    var proxy: ManifestProxy? {
        let backends = workloads.filter { !$0.routes.isEmpty }
        guard settings.processes, !backends.isEmpty else { return nil }
        // The name of a component has no hyphen, so this one is free.
        return ManifestProxy(name: "\(app.name)-http-proxy", backends: backends)
    }
}
