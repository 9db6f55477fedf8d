import ApusApp
import ApusCoordination
import ApusDeployment
import ApusEtcd
import ApusHealer
import ApusMesh
import ApusObservability
import ApusPrimitives
import ApusText
import ArgumentParser
import Foundation
import ServiceLifecycle

struct ClusterCommand: AsyncParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "cluster", abstract: "Run two processes for each component, two gateways and a control plane.",
        discussion: """
            All run on this machine, and one that ends is restarted. The second gateway has the next port. The logs are in \
            logs/ of the data directory, with which `apus ps`, `apus scale` and `apus restart` reach the cluster. \
            Partitioned components run together. With the endpoints of a control plane, it starts no nodes.
            """)
    /// The components first finish their requests, and the nodes stop only after them.
    private static let shutdownTimeout: Duration = .seconds(45)
    /// A debug build starts slowly on a busy machine.
    private static let startTimeout: Duration = .seconds(180)

    @Option(
        help: ArgumentHelp(
            "The program of the nodes. Default: `apus` beside this one, or in the PATH.", valueName: "path"))
    var apus: String?
    @Flag(help: "Let `apus chaos` inject faults into the processes.") var chaos: Bool = false

    func run() async throws {
        guard let app = AppProcess.application, let own = app.extensions.compactMap({ $0 as? Cluster }).first else {
            throw AppError("list `Cluster()` in `App.extensions`")
        }
        let plan: RunPlan = try await LocalCluster.plan(of: app)
        let (settings, layout) = (plan.runtime, plan.layout)
        guard apus == nil || settings.controlPlane == nil else {
            throw AppError.invalid("--apus: cannot be combined with APUS_ENDPOINTS, which starts no nodes")
        }
        ApusObservability.bootstrap(service: "\(app.name)-cluster", logLevel: .error)
        let logger = Logger(label: "\(app.name).cluster")
        let directory = try DataDirectory(layout, at: settings.data.directory)
        let lock: FileLock = try await Self.lock(settings.data.directory, layout: layout)
        defer { withExtendedLifetime(lock) {} }
        let nodes: [String] = settings.controlPlane == nil ? [LocalCluster.nodeDirectory] : []
        let files: [String] = nodes.isEmpty ? [] : LocalCluster.nodeFiles
        let logs: [String] = LocalCluster.logOwners(in: plan).flatMap { ["messages/\($0)-1", "messages/\($0)-2"] }
        try directory.check(directories: settings.directories + nodes + logs, files: files)

        let credentials: MeshCredentials? = try own.meshCredentials(for: settings)
        var cluster = try await LocalCluster(plan, as: own, apus: apus, hasMesh: credentials != nil)
        // Migrating here reports an error once, instead of in the log of every process.
        cluster.isPartitioned = try await plan.migrate(logger: logger)
        let store: EtcdStore = try cluster.controlPlane.openStore(logger: logger)
        let registry = ServiceDirectory(store: store, logger: logger)
        let supervisor = try LocalSupervisor(
            cluster.servicePlans(registry: registry), folder: settings.data.directory.path, allowsChaos: chaos
        ) { StandardStream.output.print("\($0)") }
        var services: [any Service] = [store, registry, supervisor]
        var console: LocalConsole?
        if let port = cluster.consolePort, let wish = try ConsolePlan(plan.variables) {
            let mesh: ProcessMesh? = try own.openMesh(for: settings, layout: layout, store: store, logger: logger)
            let open: OpenConsole = try wish.open(
                on: port, in: settings.data.directory, store: store, mesh: mesh,
                secret: try await settings.loadSecret(of: layout), deployment: supervisor, logger: logger)
            console = open.console
            services.insert(contentsOf: open.console.services, at: 2)
            // These stop before the control plane, which the supervisor runs.
            services += (mesh?.services ?? []) + open.services.dropFirst(open.console.services.count)
            if let healer = open.console.healer { services.append(healer) }
        }
        try directory.record(directories: settings.directories + nodes, files: Array(files.prefix(1)))
        let announcer: any Service = supervisor.whenReady(within: Self.startTimeout) { [cluster, console] instances in
            try directory.record(directories: [], files: files)
            var opening: Opening = try await cluster.opening(of: instances, registry: registry)
            if let console { opening.notes.append(try await console.announcement()) }
            if let credentials { opening.notes.append(credentials.instructions(includesControlPlane: !nodes.isEmpty)) }
            opening.notes.append(
                "Kill any of these processes, and it is restarted. Their logs are in \(supervisor.logs).")
            StandardStream.output.print(opening.text(greeting: own.greeting))
        }
        try await runServer(
            services + [announcer], shutdownTimeout: Self.shutdownTimeout, cancellationTimeout: .seconds(10),
            logger: logger)
    }

    private static func lock(_ data: URL, layout: DataLayout) async throws -> FileLock {
        let path: String = data.path(percentEncoded: false)
        do {
            return try await FileLock(data.appending(path: "cluster.lock").path(percentEncoded: false))
        } catch let held as FileLock.HeldError {
            throw AppError(
                "another cluster is using the data directory \(path) (process \(held.owner)); stop it, or "
                    + "choose another directory with \(layout.terms.dataSetting)")
        } catch {
            throw AppError("cannot use the data directory \(path): \(ErrorText.describe(error))")
        }
    }
}
