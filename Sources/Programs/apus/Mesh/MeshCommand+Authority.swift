import ApusCoordination
import ApusHosting
import ApusIdentity
import ApusKubernetes
import ApusOTLP
import ApusPrimitives
import ApusText
import ArgumentParser
import Logging
import ServiceLifecycle

extension MeshCommand {
    struct Authority: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Run a certificate authority for workloads.",
            discussion:
                "All state is in the store, so any number of these can run. SIGTERM and SIGINT stop it gracefully.")

        @Option(help: "The directory with authority.key.") var dir = KeyFiles.defaultDirectory
        @Option(help: "host:port to serve on, over TLS.") var listen = IdentitySettings.defaultAuthority
        @Option(help: ArgumentHelp("A Unix socket, on which a process is identified by its user.", valueName: "path"))
        var socket: String?
        @Option(help: "How long after its expiry a certificate can still be renewed.") var renewalGrace = "24h"
        @Flag(help: "Accept Kubernetes service account tokens; the cluster is found as kubectl finds it.")
        var kubernetes = false
        @Option(help: ArgumentHelp("The same, with the cluster of this file.", valueName: "file")) var kubeconfig:
            String?
        @Option(help: "The audience that such a token must have.") var audience = "apus-mesh"
        @Option(help: "debug, info, warn or error.") var logLevel = "info"
        @OptionGroup(title: "The store") var connection: GlobalOptions

        func run() async throws {
            let settings = try settings()
            let logger: Logger = ServerProcess.prepare(
                "apus.mesh.authority", instance: "mesh-authority", logLevel: LogOutput.level(logLevel))
            let store: any CoordinationStore & Service = try await connection.serverStore(logger: logger)
            let authority = MeshAuthority(store: store, settings: settings, logger: logger)
            let printer = AddressPrinter { [host = settings.listen?.host ?? ""] in
                guard let port = try await authority.boundPort else { return "" }
                return "authority \(HostPort(host: host, port: port))\n"
            }
            try await runServer(
                TelemetryExporter.fromEnvironment() + [store, authority, printer],
                shutdownTimeout: ServerProcess.shutdownLimit, logger: logger)
        }

        private func settings() throws -> AuthoritySettings {
            var settings = AuthoritySettings(folder: dir)
            guard let address = HostPort(listen) else {
                throw ValidationError("--listen: '\(listen)' is not host:port")
            }
            let grace: Duration = try GoDuration.value(renewalGrace, of: "--renewal-grace", examples: "0s or 24h")
            (settings.listen, settings.socket, settings.renewalGrace) = ((address.host, address.port), socket, grace)
            if kubernetes || kubeconfig != nil {
                let access = try kubeconfig.map { try KubernetesAccess.kubeconfig($0) } ?? .standard()
                let review = KubernetesTokenReview(access, audience: audience)
                settings.serviceAccounts = { try await review.serviceAccount(of: $0) }
            }
            return settings
        }
    }
}
