import ApusCoordination
import ApusGatewayConfig
import ApusHTTP
import ApusMesh
import ApusPrimitives
import ApusSecurity
import ArgumentParser
import Foundation
import Logging
import ServiceLifecycle

struct PolicyOptions: ParsableArguments {
    static let filesHelp: ArgumentHelp = "Policy files, and directories of them (gateway.yaml)."
    /// The timeout for the store in a check or an explanation. A running gateway waits indefinitely.
    private static let storeTimeout = Duration.seconds(5)

    @Option(name: .shortAndLong, help: "A policy file or directory; can be repeated.") var file: [String] = []
    @Option(
        help:
            "A file of the config center: application/file, or namespace/application/environment/file; can be repeated."
    )
    var published: [String] = []
    @OptionGroup(title: "Service mesh (only with a proof of identity)") var mesh: MeshProofOptions
    @OptionGroup(title: "Control plane (only with --endpoints, APUS_ENDPOINTS, --published or in the mesh)")
    var connection: GlobalOptions

    func read(_ files: [String]) async throws -> (GatewayConfiguration, ServiceDirectory?) {
        try await withSource(files, logger: .quiet) { source, directory in
            let texts = try await withThrowingTaskGroup { group in
                group.addTask {
                    try await directory?.waitUntilReady()
                    return try await source.texts()
                }
                if directory != nil {
                    group.addTask {
                        try await Task.sleep(for: Self.storeTimeout)
                        throw CommandError(
                            "the store did not respond within \(DurationText.rounded(Self.storeTimeout)); check --endpoints"
                        )
                    }
                }
                defer { group.cancelAll() }
                return try await group.next() ?? []
            }
            // A check asks for no certificate, since that would use up a join token.
            let tls: MutualTLS? = mesh.joinsMesh ? MutualTLS(logger: .quiet) : nil
            return (
                try GatewayConfiguration(
                    texts, hasRegistry: directory != nil, mutualTLS: tls, security: source.security), directory
            )
        }
    }

    /// Follows the store, if there is one, while `body` runs.
    func withSource<Result>(
        _ files: [String], logger: Logger, _ body: (PolicySource, ServiceDirectory?) async throws -> Result
    ) async throws -> Result {
        let paths = files.isEmpty && file.isEmpty && published.isEmpty ? ["gateway.yaml"] : files + file
        guard connection.namesControlPlane || !published.isEmpty || mesh.joinsMesh else {
            var source = PolicySource(paths: paths)
            source.security = MeshDocument.readForGateway
            source.stateDirectory = Self.stateDirectory(for: paths)
            return try await body(source, nil)
        }
        let store: any CoordinationStore & Service = try await connection.serverStore(logger: logger)
        let directory = ServiceDirectory(store: store, logger: logger)
        let centers = try published.map(Self.path).map {
            (center: ConfigCenter(store: store, scope: $0.scope, defaults: [:], logger: logger), file: $0.name)
        }
        let services: [any Service] = [store, directory] + centers.map(\.center)
        return try await withThrowingTaskGroup(of: Void.self) { group in
            for service in services { group.addTask { try await service.run() } }
            defer { group.cancelAll() }
            var source = PolicySource(paths: paths, published: centers, store: store)
            source.security = MeshDocument.readForGateway
            return try await body(source, directory)
        }
    }

    /// Returns systemd's state directory, or else a subdirectory of the user's that is specific to these files.
    private static func stateDirectory(for paths: [String]) -> String? {
        let environment = ProcessInfo.processInfo.environment.filter { !$0.value.isEmpty }
        if let first = environment["STATE_DIRECTORY"]?.split(separator: ":").first { return String(first) }
        let files = paths.map { URL(filePath: $0).standardizedFileURL.path(percentEncoded: false) }.sorted()
        return (environment["XDG_STATE_HOME"] ?? environment["HOME"].map { $0 + "/.local/state" }).map {
            "\($0)/apus/gateway/\(Secrets.digest(files.joined(separator: "\n")).prefix(16))"
        }
    }

    private static func path(_ text: String) throws -> ConfigPath {
        let names = text.split(separator: "/").map(String.init)
        switch names.count {
        case 2: return ConfigPath(ConfigScope(application: names[0]), names[1])
        case 4:
            return ConfigPath(ConfigScope(namespace: names[0], application: names[1], environment: names[2]), names[3])
        default:
            throw ValidationError(
                "--published \(text): expected application/file, or namespace/application/environment/file")
        }
    }
}
