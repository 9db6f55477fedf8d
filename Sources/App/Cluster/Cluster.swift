public import ApusApp
import ApusCoordination
public import ApusGateway
import ApusHealer
import ApusMesh
import ApusObservability
import ApusPrimitives
public import ArgumentParser
import NIOCore

/// Lets an application join the mesh, run a gateway and a console in its process, and start itself as a cluster.
///
///     @main struct Tickets: App {
///         static let components: [any Component.Type] = [Seats.self, Bookings.self]
///         static let extensions: [any AppExtension] = [Cluster()]
///     }
///
/// It adds the command `cluster`. The rest is off until `APUS_MESH`, `APUS_GATEWAY` or `APUS_CONSOLE_PORT` is set. List it
/// before extensions that use `AppContext.cluster`.
public struct Cluster: AppExtension {
    /// Changes the settings of the gateway. An error ends the start, before any data is opened.
    public var configureGateway: @Sendable (inout GatewaySettings, AppVariables) throws -> Void = { _, _ in }
    /// Istio's policies as YAML, in the namespace with the application's name. They follow one that requires mutual TLS.
    ///
    /// The first start writes all to `mesh/policy.yaml` in the data directory, which the operator can then change.
    public var meshPolicies: [String] = []
    /// The components without partitions that `cluster` runs in the processes which own the partitions.
    public var partitionCompanions: [any Component.Type] = []
    /// Returns further lines for the operator, which are printed once a process or a cluster is ready.
    ///
    /// With a greeting, a process without a gateway lists its instances too.
    public var greeting: (@Sendable (Opening) -> String?)?

    /// Creates the extension with its defaults.
    public init() {}

    public func configure(_ program: inout CommandConfiguration) { program.subcommands.append(ClusterCommand.self) }

    public func configure(_ plan: inout RunPlan) throws {
        if try ConsolePlan(plan.variables) != nil { plan.runtime.directories.append(ConsolePlan.directory) }
        _ = try Self.publicOrigin(in: plan.variables)
        guard plan.hasGateway else { return }
        _ = try gatewaySettings(for: plan)
        // Components would take a preserved instance for one that is ready.
        if plan.parts == [RunPlan.gateway] { plan.runtime.selfPreservation = SelfPreservation() }
    }

    public func attach(to process: inout ProcessContext) async throws {
        let settings: RuntimeSettings = process.runtime.settings
        let variables: AppVariables = settings.variables
        var context = ClusterContext(port: settings.host, origin: try Self.publicOrigin(in: variables))
        context.credentials = try meshCredentials(for: settings)
        let taken: [Int] = [context.port.port] + settings.instances.map(\.port)
        context.consolePort =
            try ConsolePlan(variables)?.choosePort(besides: taken)
            ?? variables.number(LocalCluster.consoleVariable, in: 1...65_535)
        process.provide(ClusterContext.dependency, context)
    }

    private static func publicOrigin(in variables: AppVariables) throws -> String? {
        try variables["APUS_PUBLIC_URL"].map { try PublicURL.origin($0, from: "APUS_PUBLIC_URL") }
    }
}

extension Cluster: ClusterExtension {
    package func hasGateway(in variables: AppVariables) throws -> Bool { try variables.flag("APUS_GATEWAY") == true }

    package func serve(_ process: inout RunningProcess) async throws {
        let runtime: AppRuntime = process.assembly.runtime
        let context: ClusterContext = try runtime.immediateContext.cluster
        context.publicPort.withLock { $0 = process.publicPort }
        var notes: [@Sendable () async throws -> String] = []
        let gateway: Gateway? = process.plan.hasGateway ? try await addGateway(to: &process) : nil
        if let plan = try ConsolePlan(runtime.settings.variables), let port = context.consolePort {
            do {
                let console: OpenConsole = try plan.open(
                    on: port, in: runtime.settings.data.directory, store: runtime.store, mesh: runtime.mesh,
                    secret: runtime.secret,
                    additions: context.additions.withLock { $0 },
                    logger: runtime.logger)
                // Starting right after the store, they stop late enough to export the last spans of the other services.
                process.services.insert(contentsOf: console.services + [console.console.exporter], at: 1)
                if let healer = console.console.healer { process.services.append(healer) }
                notes.append { try await console.console.announcement() }
            } catch  where plan.isOptional {
                runtime.logger.warning(
                    "continuing without a console", metadata: ["error": "\(ErrorText.describe(error))"])
            }
        }
        if !runtime.settings.directories.isEmpty { try runtime.recordDirectories() }
        if let credentials = context.credentials {
            notes.append { credentials.instructions(includesControlPlane: runtime.settings.controlPlane == nil) }
        }
        if process.plan.hasGateway {
            TelemetryRecorder.origin = Self.origin(of: process.plan, isPartitioned: runtime.data.isPartitioned)
        } else if greeting == nil {
            return process.announcements += notes
        } else {
            // The opening replaces the line with the address of the public port.
            process.announcements = []
        }
        process.announcements.append { [plan = process.plan, host = process.publicPort, notes] in
            var port: Int? = try await gateway?.boundAddress.port
            if let host {
                try await host.waitUntilReady()
                port = try await host.boundAddress.port
            }
            var opening: Opening = try await Opening(plan, runtime: runtime, publicPort: port)
            for note in notes { opening.notes.append(try await note()) }
            return opening.text(greeting: greeting)
        }
    }

    /// The healer and the supervisor know a process by its only component, and an owner of partitions by its application.
    private static func origin(of plan: RunPlan, isPartitioned: Bool) -> TelemetryOrigin {
        let (name, first): (String, ComponentInstance) = (plan.app.name, plan.runtime.instances[0])
        let suffix: Substring = first.id.dropFirst(first.component.count + 1)
        if plan.parts.count > plan.app.components.count {
            return TelemetryOrigin(service: name, instance: suffix == "1" ? "" : String(suffix.trimmingPrefix("1-")))
        }
        if isPartitioned { return TelemetryOrigin(service: name, instance: "\(name)-\(suffix)") }
        return TelemetryOrigin(service: plan.parts.count == 1 ? first.component : name, instance: first.id)
    }
}
