package import ApusCoordination
import ApusPrimitives
public import ArgumentParser
public import ServiceLifecycle

/// Takes part in the commands of an application, and in the start of its processes. List it in `App.extensions`.
///
/// `Cluster`, of the product `ApusCluster`, is one. Write your own for a program that had other flags or variables before it
/// became an `App`. The methods do nothing by default, and are called in this order. An error ends the command.
/// `App.explore` calls only `attach`, and `App.test` none.
public protocol AppExtension: Sendable {
    /// Changes the help, the version or the standard subcommands, the first of which is the default.
    func configure(_ program: inout CommandConfiguration)
    /// Changes the variables before anything reads them. A child process may get the result, and call this again.
    func configure(_ variables: inout AppVariables) throws
    /// Changes the settings of the databases, for every command.
    func configure(_ layout: inout DataLayout)
    /// Changes the location of the data, for every command.
    func configure(_ data: inout DataSettings, from variables: AppVariables) throws
    /// Changes a process that is about to run components, before it opens any data.
    func configure(_ plan: inout RunPlan) throws
    /// Adds services, dependencies and middleware to a process whose data is open, before its components are built.
    func attach(to process: inout ProcessContext) async throws
}

extension AppExtension {
    /// Leaves the command line unchanged.
    public func configure(_ program: inout CommandConfiguration) {}
    /// Leaves the variables unchanged.
    public func configure(_ variables: inout AppVariables) throws {}
    /// Leaves the settings of the databases unchanged.
    public func configure(_ layout: inout DataLayout) {}
    /// Leaves the location of the data unchanged.
    public func configure(_ data: inout DataSettings, from variables: AppVariables) throws {}
    /// Leaves the plan unchanged.
    public func configure(_ plan: inout RunPlan) throws {}
    /// Adds nothing to the process.
    public func attach(to process: inout ProcessContext) async throws {}
}

/// A process whose data is open, and whose components are not built yet.
public struct ProcessContext: Sendable {
    package let runtime: AppRuntime
    /// The services that start before the components, and stop after them.
    public var services: [any Service] = []
    /// The services that stop before the components.
    public var frontServices: [any Service] = []
    /// The middleware that runs inside `App.middleware` on the public port of this process, outermost first.
    public var middleware: [any MiddlewareProtocol<Request, Response, ServiceContext>] = []

    /// The resources of the process. Its calls to peers do not wait for the components to start.
    public var app: AppContext { runtime.immediateContext }
    /// The open databases.
    public var data: AppData { runtime.data }
    /// The instances of this process, including that of a gateway.
    public var instances: [ComponentInstance] { runtime.settings.instances }

    /// Gives a dependency its value in this process.
    public func provide<Value>(_ dependency: Dependency<Value>, _ value: Value) {
        runtime.dependencies.values.withLock { $0[dependency.key] = value }
    }
}

/// The certificate and the policy of one workload in the mesh. It keeps both current while it runs.
package protocol MeshIdentity: Service {
    /// The host then runs this identity.
    func joinHost(_ settings: inout HostSettings)
    func joinClient(_ settings: inout ServiceClientSettings)
    func waitUntilReady() async throws
}

/// The mesh of one process: the services to run, the identity of its own calls, and a source of one for each instance.
package typealias ProcessMesh = (
    services: [any Service], own: any MeshIdentity, hasAuthority: Bool,
    member: @Sendable (_ component: String) -> any MeshIdentity
)

/// The interface to `ApusCluster`, so that a small application compiles neither the mesh nor the gateway.
package protocol ClusterExtension: AppExtension {
    func hasGateway(in variables: AppVariables) throws -> Bool
    /// Adds the directory of the mesh and the certificate of the event logs, for every command.
    func configureMesh(_ settings: inout RuntimeSettings) throws
    /// Returns nil unless `APUS_MESH` is set. Without instances, the process is a command beside the application.
    func openMesh(for settings: RuntimeSettings, layout: DataLayout, store: any CoordinationStore, logger: Logger)
        throws -> ProcessMesh?
    /// Adds the gateway and the console to a process whose components are built.
    func serve(_ process: inout RunningProcess) async throws
}

extension App {
    static var cluster: (any ClusterExtension)? { extensions.lazy.compactMap { $0 as? any ClusterExtension }.first }
}
