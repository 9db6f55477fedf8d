/// The settings of a process that runs components, as its variables give them.
public struct RunPlan: Sendable {
    /// The name of the part that is an application's gateway.
    public static let gateway: String = "gateway"

    /// The databases, with the hooks that run at the start.
    public var layout: DataLayout
    /// The instances and the engines.
    public var runtime: RuntimeSettings
    /// The settings of the public port.
    public var port: HostSettings
    /// The variables of the process.
    public var variables: AppVariables { runtime.variables }

    package let app: any App.Type
    /// The names of the components and of the gateway that this process runs.
    package let parts: [String]
    package let hasGateway: Bool
    let environment: AppEnvironment

    /// - Parameter names: the parts to run, in any case. The default is `APUS_COMPONENTS`, or all.
    package init(_ app: any App.Type, running names: [String] = []) async throws {
        self.app = app
        var given: AppVariables = .current
        // Extensions see the same variable, whichever way the parts were chosen.
        if !names.isEmpty { given.values["APUS_COMPONENTS"] = names.joined(separator: ",") }
        environment = try await AppEnvironment(for: app, given).resolvingInternalHost()
        try app.cors.check(environment.corsOrigins, from: "APUS_CORS_ORIGINS")
        let variables: AppVariables = environment.variables
        hasGateway = try app.cluster?.hasGateway(in: variables) == true
        let known: [String] = app.components.map { $0.name } + (hasGateway ? [Self.gateway] : [])
        try DeclaredName.checkDistinct(known) { "the component '\($0)' has the name of the gateway; rename it" }
        parts = try Self.choose(names.isEmpty ? variables.list("APUS_COMPONENTS") : names, among: known)
        layout = app.layout
        runtime = try environment.runtime(for: parts)
        port = try environment.publicHost
        for own in app.extensions { try own.configure(&self) }
    }

    /// Returns the name under which the public port of a component registers behind a gateway.
    package static func publicName(of component: String) -> String { "\(component)-public" }

    /// Returns those of `known` that are named, or all of them for no names.
    static func choose(_ names: [String], among known: [String]) throws -> [String] {
        let names: [String] = names.map { $0.lowercased() }
        if let name = names.first(where: { !known.contains($0) }) {
            throw AppError.invalid(
                "there is no component '\(name)'; use \(known.joined(separator: ", ")), or see --help")
        }
        return known.filter { names.isEmpty || names.contains($0) }
    }

    /// Checks and migrates the databases as a start would, and closes them again. Returns whether they are partitioned.
    package func migrate(logger: Logger) async throws -> Bool {
        var settings: DataSettings = runtime.data
        if app.components.contains(where: { $0.partitionKey != nil }) { settings.isPartitioned = true }
        let data = try await AppData(layout, settings: settings, opening: parts, logger: logger)
        await data.close()
        return data.isPartitioned
    }

    /// The name of the process in logs and metrics.
    var id: String {
        let first: ComponentInstance = runtime.instances[0]
        let isWhole: Bool = app.components.allSatisfy { parts.contains($0.name) }
        return "\(app.name)-" + first.id.trimmingPrefix(isWhole ? "\(first.component)-" : "")
    }

    /// Checks that the ports are free, so that a process fails before it touches any data.
    func checkAddresses() async throws {
        if !hasGateway || parts.contains(Self.gateway) {
            try await AppProcess.checkAddress(port.host, port.port, names: ("APUS_HOST", "APUS_PORT"))
        }
        let first: ComponentInstance = runtime.instances[0]
        let privatePort: Int = first.component == Self.gateway ? 0 : first.port
        try await AppProcess.checkAddress(first.host, privatePort, names: ("APUS_INTERNAL_HOST", "--internal-port"))
    }
}
