import ApusApp
import ApusConsole
import ApusDeployment
import ApusHTTP
import ApusHealer
import ApusSecurity
import ApusStorage
import ApusText
import Foundation

/// The control plane and the console of `apus dev`, which keep running across builds.
struct DevPlatform: Sendable {
    static let host: String = "127.0.0.1"
    static let startTimeout: Duration = .seconds(60)
    private static let probeTimeout: Duration = .seconds(2)
    /// The prefixes of the variables that would point the servers or the application to another cluster or collector, or
    /// change which parts a process runs.
    private static let droppedPrefixes: [String] = [
        "ETCD_", "ETCDCTL_", "APUSCTL_", "APUS_CONSOLE_", "OTEL_EXPORTER_OTLP_", "APUS_GATEWAY", "APUS_COMPONENTS",
    ]

    /// No component can have this name.
    private static let ownDirectory: String = "apus-dev"

    let supervisor: LocalSupervisor
    let root: String
    /// The part of the data directory that belongs to `apus dev`.
    let directory: String
    /// The address of the control plane; nil if `APUS_ENDPOINTS` names an existing one.
    let ownEndpoint: String?
    /// The link that signs a browser in to the console.
    let consoleLink: String
    let environment: [String: String]

    /// - Throws: `CommandError` if one of the ports is in use.
    init(data: String?, gatewayPort: Int, consolePort: Int?) async throws {
        for (flag, port) in [("--port", gatewayPort), ("--console", consolePort ?? 0)] where await Self.isInUse(port) {
            throw CommandError("port \(port) is in use; choose another with \(flag)")
        }
        LoopbackPorts.reserve([gatewayPort, consolePort ?? 0])
        let free: [Int] = try LoopbackPorts.free(3)
        var console = consolePort ?? ConsoleSettings.usualPort
        if await Self.isInUse(console) || [0, gatewayPort].contains(console) { console = free[0] }

        var variables = ProcessInfo.processInfo.environment.filter { name, value in
            !Self.droppedPrefixes.contains { name.hasPrefix($0) }
                && !(value.isEmpty && name.hasPrefix("APUS_"))
        }
        root = Self.root(data)
        directory = "\(root)/\(Self.ownDirectory)"
        ownEndpoint = variables["APUS_ENDPOINTS"] == nil ? "\(Self.host):\(free[1])" : nil

        var plans: [ServicePlan] = []
        if let ownEndpoint {
            variables["APUS_ENDPOINTS"] = ownEndpoint
            variables["APUS_DEV_ENDPOINTS"] = "1"
            for name in ["APUS_USER", "APUS_CACERT", "APUS_CERT", "APUS_KEY"] { variables[name] = nil }
            let arguments = [
                "server", "--data-dir", "\(directory)/control-plane", "--listen-client-urls", Self.url(port: free[1]),
                "--advertise-client-urls", Self.url(port: free[1]), "--listen-peer-urls", Self.url(port: free[2]),
            ]
            let command = ProcessCommand(ProcessCommand.ownProgram, arguments, environment: variables)
            plans.append(Self.plan("control-plane", command, port: free[1]))
        }
        let files = ConsoleDirectory(path: Self.consoleDirectory(data: data))
        let ingestToken: String = try ConsoleDirectory.token(creating: files.ingestTokenFile)
        consoleLink = ConsoleServer.signInLink(
            Self.url(port: console), token: try ConsoleDirectory.token(creating: files.tokenFile))
        let arguments = ["console", "--listen", "\(console)", "--data-dir", files.path]
        // The console starts before the application is built, so it cannot find the secret of that.
        let secret: String = Secrets.newToken()
        variables[StoredSecret.developmentVariable] = secret
        var command = ProcessCommand(ProcessCommand.ownProgram, arguments, environment: variables)
        command.environment[InstallationSecret.variable] = secret
        command.environment["\(InstallationSecret.variable)_FILE"] = nil
        plans.append(Self.plan("console", command, port: console, after: plans.map(\.name)))
        supervisor = try LocalSupervisor(plans, folder: "\(directory)/platform") {
            StandardStream.output.print("\($0)")
        }

        variables["APUS_DATA"] = root
        variables["APUS_HOST"] = Self.host
        if variables["APUS_DEV_TOKENS"] == nil { variables["APUS_DEV_TOKENS"] = "1" }
        if variables["APUS_DEV_MAIL"] == nil { variables["APUS_DEV_MAIL"] = "1" }
        environment = LocalConsole.environment(variables, port: console, token: ingestToken)
    }

    var location: DataLocation {
        get throws {
            let url: String? = try SecretSource(environment).text("DATABASE_URL")
            return try url.map { try DataLocation($0, from: "DATABASE_URL") } ?? .directory(URL(filePath: root))
        }
    }

    /// - Throws: `CommandError` if the directory has data, and `apus dev` has never run on it.
    static func checkMayReset(_ data: String?) throws {
        let folder = DiskFolder(path: root(data))
        guard !folder.has(ownDirectory),
            ((try? folder.names()) ?? []).contains(where: { $0.hasSuffix(".db") || $0 == Installation.recordName })
        else { return }
        throw CommandError("--reset: `apus dev` did not create the data in \(folder.path); delete it yourself")
    }

    static func consoleDirectory(data: String?) -> String { "\(root(data))/\(ownDirectory)/console" }

    private static func root(_ data: String?) -> String {
        let variable: String? = ProcessInfo.processInfo.environment["APUS_DATA"].flatMap { $0.isEmpty ? nil : $0 }
        return URL(filePath: data ?? variable ?? "data").standardizedFileURL.path
    }

    static func url(port: Int) -> String { "http://\(host):\(port)" }

    /// Returns the plan of a single process that serves `/readyz` on `port`.
    static func plan(_ name: String, _ command: ProcessCommand, port: Int, after: [String] = []) -> ServicePlan {
        ServicePlan(name, after: after) { _ in .server(command) { "\(host):\(port)" } }
    }

    private static func isInUse(_ port: Int) async -> Bool {
        guard port != 0 else { return false }
        return await Probe.tcp(host: host, port: port).failure(within: probeTimeout) == nil
    }
}
