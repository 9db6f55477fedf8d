public import ApusApp
public import ApusConsole
import ApusGateway
public import ApusMesh
import ApusPrimitives
import NIOCore

/// The facts about the gateway, the console and the mesh that a component may need. Tests get the defaults.
public struct ClusterContext: Sendable {
    static let dependency: Dependency<ClusterContext> = Dependency("apus.cluster") { _ in
        ClusterContext(port: HostSettings(), origin: "http://localhost")
    }

    /// The port of the console in this process, or in the `cluster` that has started it.
    public internal(set) var consolePort: Int?
    /// The secrets of the mesh; nil without `APUS_MESH`.
    public internal(set) var credentials: MeshCredentials?

    let port: HostSettings
    let origin: String?
    let gateway: Locked<Gateway?> = Locked(nil)
    let publicPort: Locked<ServiceHost?> = Locked(nil)
    let additions: Locked<ConsoleAdditions> = Locked(ConsoleAdditions())

    /// `APUS_PUBLIC_URL`, or else the address of the gateway or the public port.
    public var publicURL: PublicURL {
        origin.map(PublicURL.init)
            ?? PublicURL(host: port.host, port: port.port) {
                if let host = publicPort.withLock({ $0 }) { return try await host.boundAddress.port }
                return try await gateway.withLock { $0 }?.boundAddress.port
            }
    }

    /// Adds pages or settings to the console, if this process has one. Call it in `Component.build`.
    public func changeConsole(_ change: (inout ConsoleAdditions) -> Void) { additions.withLock { change(&$0) } }
}

extension AppContext {
    /// The gateway, the console and the mesh of this process.
    public var cluster: ClusterContext { get throws { try dependency(ClusterContext.dependency) } }
}

extension ComponentContext {
    /// The gateway, the console and the mesh of this process.
    public var cluster: ClusterContext { get throws { try dependency(ClusterContext.dependency) } }
}
