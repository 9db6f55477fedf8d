import ApusDeployment
import Foundation
import Logging
import ServiceLifecycle

/// Runs the service as a child process, which ends with the sidecar even if the sidecar is killed.
struct ServiceProcess {
    private static let proxyVariables = ["http_proxy", "HTTP_PROXY", "grpc_proxy"]
    /// The only proxy variables that Go's gRPC reads. An existing value, such as a corporate proxy, is kept.
    private static let tunnelVariables = ["https_proxy", "HTTPS_PROXY"]

    let settings: SidecarSettings
    let logger: Logger

    /// - Parameter proxy: the URL of the proxy listener.
    func environment(from own: [String: String], proxy: String) -> [String: String] {
        // These variables hold the sidecar's credentials, and would make a `ServiceHost` join the mesh again.
        var all = own.filter { !$0.key.hasPrefix("APUS_MESH_") }
        all["SPIFFE_ENDPOINT_SOCKET"] =
            "unix://" + URL(filePath: settings.socket).absoluteURL.path(percentEncoded: false)
        guard !settings.isTransparent else { return all }
        let hasTunnel = Self.tunnelVariables.contains { own[$0]?.isEmpty == false }
        for name in Self.proxyVariables + (hasTunnel ? [] : Self.tunnelVariables) { all[name] = proxy }
        let given = (own["no_proxy"] ?? own["NO_PROXY"] ?? "").split(separator: ",").filter { entry in
            // These entries would let calls to services bypass the sidecar.
            let name = entry.trimmingCharacters(in: CharacterSet(charactersIn: " *."))
            return !name.isEmpty && !["svc", "local"].contains(name) && !name.hasSuffix(".svc")
                && !name.hasSuffix("cluster.local")
        }
        let direct = (given + ["localhost", "127.0.0.1", "::1"].filter { !given.contains($0) }).joined(separator: ",")
        (all["no_proxy"], all["NO_PROXY"]) = (direct, direct)
        return all
    }

    /// Runs the service until it exits, or until a graceful shutdown stops it.
    ///
    /// - Returns: its exit status, or 0 if the SIGTERM of a graceful shutdown ended it.
    /// - Throws: `DeploymentError`, `SidecarError`.
    func run(proxy: String) async throws -> Int32 {
        let words = try (settings.user.map(ServiceUser.init)?.entrance ?? []) + settings.command
        let variables = environment(from: ProcessInfo.processInfo.environment, proxy: proxy)
        let child = try await ChildProcess.start(
            ProcessCommand(words[0], Array(words.dropFirst()), environment: variables), log: nil)
        logger.info("service started", metadata: ["process": "\(child.id)"])
        let end = await withTaskGroup(of: Void.self) { group in
            group.addTask {
                defer { child.signal(SIGKILL) }
                guard (try? await gracefulShutdown()) != nil else { return }
                child.signal(SIGTERM)
                try? await Task.sleep(for: settings.drainTimeout)
            }
            defer { group.cancelAll() }
            return await child.end()
        }
        logger.info("the service \(end)")
        return Task.isShuttingDownGracefully && end.exitStatus == 128 + SIGTERM ? 0 : end.exitStatus
    }
}

struct ServiceUser {
    let id: uid_t
    private let group: gid_t
    private let isNamed: Bool

    init(_ name: String) throws(SidecarError) {
        #if os(Linux)
            let entry = (uid_t(name).map { getpwuid($0) } ?? getpwnam(name))?.pointee
            guard let id = entry?.pw_uid ?? uid_t(name) else {
                throw SidecarError("--run-as: there is no user '\(name)'")
            }
            (self.id, group, isNamed) = (id, entry?.pw_gid ?? id, entry != nil)
        #else
            throw SidecarError("--run-as works only on Linux")
        #endif
    }

    var isSidecars: Bool { id == geteuid() }

    /// The prefix that runs a command as this user. It sets the parent-death signal, which a change of user clears.
    var entrance: [String] {
        [
            "setpriv", "--reuid=\(id)", "--regid=\(group)", isNamed ? "--init-groups" : "--clear-groups",
            "--inh-caps=-all", "--pdeathsig=KILL", "--",
        ]
    }
}
