public import ApusDeployment
import ApusDocuments
import ApusNet
import ApusPrimitives
public import Foundation
public import NIOSSL

/// Where the API server of a cluster is, and who we are to it.
public struct KubernetesAccess: Sendable {
    /// A bearer token.
    public enum Token: Hashable, Sendable {
        case text(String)
        /// Read before each request: the kubelet replaces a service account's token before it expires.
        case file(String)
    }

    /// `https://host:port`, and a path if a proxy needs one.
    public var server: String
    public var namespace: String
    public var token: Token?
    /// The authorities to trust, and a client certificate.
    public var tls: TLSConfiguration

    public init(
        server: String, namespace: String = "default", token: Token? = nil,
        tls: TLSConfiguration = .makeClientConfiguration()
    ) {
        (self.server, self.namespace, self.token, self.tls) = (server, namespace, token, tls)
    }

    /// As kubectl finds it: the first file of `KUBECONFIG` that exists, or else `~/.kube/config`, or else `inCluster`.
    ///
    /// - Throws: `.invalid`.
    public static func standard(
        context: String? = nil, environment: [String: String] = ProcessInfo.processInfo.environment
    ) throws(DeploymentError) -> KubernetesAccess {
        let named = environment["KUBECONFIG", default: ""].split(separator: ":").map(String.init)
        let paths = named.isEmpty ? [environment["HOME", default: ""] + "/.kube/config"] : named
        if let path = paths.first(where: FileManager.default.fileExists) {
            return try kubeconfig(path, context: context)
        }
        guard named.isEmpty, context == nil, environment["KUBERNETES_SERVICE_HOST"] != nil else {
            throw DeploymentError(.invalid, "there is no kubeconfig at \(paths.joined(separator: " or "))")
        }
        return try inCluster(environment: environment)
    }

    /// That of a pod: its service account, in its own namespace.
    ///
    /// - Parameter account: the folder with `token`, `ca.crt` and `namespace`.
    /// - Throws: `.invalid` outside a pod.
    public static func inCluster(
        environment: [String: String] = ProcessInfo.processInfo.environment,
        account: String = "/var/run/secrets/kubernetes.io/serviceaccount"
    ) throws(DeploymentError) -> KubernetesAccess {
        guard let host = environment["KUBERNETES_SERVICE_HOST"], let port = environment["KUBERNETES_SERVICE_PORT"]
        else {
            throw DeploymentError(
                .invalid, "this is not a pod: KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not set")
        }
        var access = KubernetesAccess(
            server: "https://\(HostPort.bracketed(host)):\(port)",
            namespace: try line(in: account + "/namespace"),
            token: .file(account + "/token"))
        do {
            access.tls = try ClientTLS(authorityFile: account + "/ca.crt").load()
        } catch {
            throw DeploymentError(.invalid, "\(account)/ca.crt cannot be read as certificates in PEM")
        }
        return access
    }

    /// That of a context in a kubeconfig file.
    ///
    /// - Parameter context: nil for its `current-context`.
    /// - Throws: `.invalid`, with file and line; also for a user whose credentials come from a plugin (`exec`).
    public static func kubeconfig(_ path: String, context: String? = nil) throws(DeploymentError) -> KubernetesAccess {
        do {
            return try Kubeconfig(PolicyFields(PolicyNode.document(at: path))).access(context: context)
        } catch {
            throw DeploymentError(.invalid, "\(error)")
        }
    }

    func bearer() throws(DeploymentError) -> String? {
        switch token {
        case nil: nil
        case .text(let text): text
        case .file(let path): try Self.line(in: path)
        }
    }

    private static func line(in path: String) throws(DeploymentError) -> String {
        guard let text = try? String(contentsOfFile: path, encoding: .utf8) else {
            throw DeploymentError(.invalid, "\(path) cannot be read")
        }
        return text.trimmingCharacters(in: .whitespacesAndNewlines)
    }
}
