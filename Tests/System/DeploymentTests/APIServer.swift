import ApusKubernetes
import Foundation
import TestSupport

/// `api_server.py`, and a folder that is also a service account's.
struct APIServer {
    let folder: TemporaryDirectory
    let port: Int

    static func run(_ body: (APIServer) async throws -> Void) async throws {
        let folder = try TemporaryDirectory()
        let files = [
            "ca.crt": TestCertificates.authority, "server.crt": TestCertificates.server,
            "server.key": TestCertificates.serverKey,
            "token": "first\n", "namespace": "shop",
        ]
        for (name, text) in files { try folder.write(text, to: name) }
        try await ForeignProgram(["python3", "-S", "\(RunningStack.programs)/api_server.py", folder.path]).serving {
            ports in
            try await body(APIServer(folder: folder, port: ports[0]))
        }
    }

    /// - Returns: its path.
    @discardableResult
    func kubeconfig(cluster: String = "certificate-authority: ca.crt", user: String = "token: first") throws -> String {
        try folder.write(
            """
            apiVersion: v1
            kind: Config
            current-context: test
            preferences: {}
            contexts:
              - {name: foreign, context: {cluster: test, user: tester, namespace: kube-system}}
              - {name: test, context: {cluster: test, user: tester, namespace: shop}}
            clusters:
              - {name: test, cluster: {server: "https://localhost:\(port)", \(cluster)}}
            users:
              - {name: tester, user: {\(user)}}
            """, to: "kubeconfig")
    }

    func deployment() throws -> KubernetesDeployment { KubernetesDeployment(try .kubeconfig(kubeconfig())) }

    func order(_ lines: String...) throws { try folder.write(lines.joined(separator: "\n"), to: "orders") }
}
