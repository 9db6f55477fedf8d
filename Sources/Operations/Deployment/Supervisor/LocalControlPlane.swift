import ApusNet
import AsyncHTTPClient
import NIOCore
import NIOHTTP1

/// A cluster of `apus server` processes on the loopback, for a `LocalSupervisor` to run.
package struct LocalControlPlane: Sendable, Equatable {
    /// One member of the cluster.
    package struct Node: Sendable, Equatable {
        /// The name of the member, its instance and its data directory: `node-1`, `node-2` and so on.
        package let name: String
        package let command: ProcessCommand
        /// The endpoint for clients.
        package let url: String
    }

    package let nodes: [Node]
    private let ports: Ports
    private let certificateFile: String?

    /// - Parameters:
    ///   - name: the cluster token, which distinguishes it from other clusters.
    ///   - apus: the `apus` program and its environment.
    ///   - directory: the parent of the nodes' data directories.
    ///   - certificateFile: a self-signed certificate with its key, which nodes and clients must present; nil for plaintext.
    package init(_ name: String, apus: ProcessCommand, directory: String, ports: Ports, certificateFile: String? = nil)
    {
        self.ports = ports
        self.certificateFile = certificateFile
        // Members store only each other's host and port for connecting, so existing data starts with either scheme.
        let origin: String = certificateFile == nil ? "http://127.0.0.1" : "https://127.0.0.1"
        let tls: [String]? = certificateFile.map { file in
            ["--", "--peer-"].flatMap {
                ["\($0)cert-file", file, "\($0)key-file", file, "\($0)trusted-ca-file", file, "\($0)client-cert-auth"]
            }
        }
        let members: [(name: String, client: String, peer: String)] = zip(ports.clients, ports.peers).enumerated().map {
            ("node-\($0 + 1)", "\(origin):\($1.0)", "\(origin):\($1.1)")
        }
        let cluster: String = members.map { "\($0.name)=\($0.peer)" }.joined(separator: ",")
        nodes = members.map { member in
            var command: ProcessCommand = apus
            command.arguments += [
                "server", "--name", member.name, "--data-dir", "\(directory)/\(member.name)",
                "--listen-client-urls", member.client, "--advertise-client-urls", member.client,
                "--listen-peer-urls", member.peer, "--initial-advertise-peer-urls", member.peer,
                "--initial-cluster", cluster, "--initial-cluster-token", name,
                // Registrations and settings need no long history.
                "--auto-compaction-retention", "1",
            ]
            command.arguments += tls ?? []
            return Node(name: member.name, command: command, url: member.client)
        }
    }

    /// The service `node`, which cannot be scaled.
    package var plan: ServicePlan {
        ServicePlan("node", replicas: nodes.count) { number in
            let node: Node = nodes[number - 1]
            var process: ProcessPlan = .server(node.command) { "127.0.0.1:\(ports.clients[number - 1])" }
            if let file = certificateFile {
                process.isReady = { (try? await Self.isReady(node, presenting: file)) == true }
            }
            return process
        }
    }

    private static func isReady(_ node: Node, presenting file: String) async throws -> Bool {
        var request: HTTPClientRequest = HTTPClientRequest(url: "\(node.url)/readyz")
        request.tlsConfiguration = try ClientTLS(authorityFile: file, certificateFile: file, keyFile: file).load()
        return try await HTTPClient.direct.execute(request, timeout: TimeAmount(ProcessPlan.probeTimeout)).status == .ok
    }
}
