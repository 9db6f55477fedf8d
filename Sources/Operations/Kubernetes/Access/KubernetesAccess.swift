public import ApusDeployment
import ApusNet
import ApusPrimitives
import AsyncHTTPClient
public import Foundation
import NIOHTTP1
public import NIOSSL

/// The address of a cluster's API server, and the credentials for it.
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
    /// The name for SNI and for the check of the server's certificate, if it is not the host of `server`.
    var serverName: String?
    var proxy: KubernetesProxy?
    var plugin: ExecPlugin?
    /// The headers for basic authentication and impersonation.
    var headers: HTTPHeaders = [:]

    public init(
        server: String, namespace: String = "default", token: Token? = nil,
        tls: TLSConfiguration = .makeClientConfiguration()
    ) {
        (self.server, self.namespace, self.token, self.tls) = (server, namespace, token, tls)
    }

    /// Finds the cluster as kubectl does: in the merged files of `KUBECONFIG`, or else in `~/.kube/config`. If these select no
    /// context and the process runs in a pod, it returns `inCluster`.
    ///
    /// - Parameters:
    ///   - context: nil for the `current-context`.
    ///   - environment: also has the proxy variables, and is passed on to a credential plugin.
    /// - Throws: `.invalid`, with file and line.
    public static func standard(
        context: String? = nil, environment: [String: String] = ProcessInfo.processInfo.environment
    ) throws(DeploymentError) -> KubernetesAccess {
        let named = environment["KUBECONFIG", default: ""].split(separator: ":").map(String.init)
        let paths = named.isEmpty ? [environment["HOME", default: ""] + "/.kube/config"] : named
        let found: [String] = paths.filter(FileManager.default.fileExists)
        if !found.isEmpty, let access = try read(found, context: context, environment: environment) { return access }
        if context == nil, environment["KUBERNETES_SERVICE_HOST"] != nil {
            return try inCluster(environment: environment)
        }
        throw found.isEmpty
            ? DeploymentError(.invalid, "there is no kubeconfig at \(paths.joined(separator: " or "))")
            : noContext(in: found)
    }

    /// Returns the access of a pod: its service account, in the namespace `POD_NAMESPACE` or else in its own.
    ///
    /// - Parameter account: the directory with `token`, `ca.crt` and `namespace`.
    /// - Throws: `.invalid` outside a pod.
    package static func inCluster(
        environment: [String: String] = ProcessInfo.processInfo.environment,
        account: String = "/var/run/secrets/kubernetes.io/serviceaccount"
    ) throws(DeploymentError) -> KubernetesAccess {
        guard let host = environment["KUBERNETES_SERVICE_HOST"], let port = environment["KUBERNETES_SERVICE_PORT"]
        else {
            throw DeploymentError(
                .invalid, "this is not a pod: KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not set")
        }
        let namespace: String = environment["POD_NAMESPACE", default: ""]
        var access = KubernetesAccess(
            server: "https://\(HostPort.bracketed(host)):\(port)",
            namespace: try namespace.isEmpty ? line(in: account + "/namespace") : namespace,
            token: .file(account + "/token"))
        do {
            access.tls = try ClientTLS(authorityFile: account + "/ca.crt").load()
        } catch {
            throw DeploymentError(.invalid, "\(account)/ca.crt cannot be read as certificates in PEM")
        }
        return access
    }

    /// Returns the access of a context in one kubeconfig file. A credential plugin does not run before the first request.
    ///
    /// - Parameter context: nil for its `current-context`.
    /// - Throws: `.invalid`, with file and line.
    public static func kubeconfig(_ path: String, context: String? = nil) throws(DeploymentError) -> KubernetesAccess {
        guard let access = try read([path], context: context, environment: ProcessInfo.processInfo.environment) else {
            throw noContext(in: [path])
        }
        return access
    }

    /// The plugin, unless other credentials take precedence, as they do in client-go.
    var activePlugin: ExecPlugin? {
        usesTLS && token == nil && tls.privateKey == nil && !headers.contains(name: "authorization") ? plugin : nil
    }

    /// Adds the credentials to a request. Like kubectl, it sends no secret in plaintext.
    func sign(_ request: HTTPClientRequest, with credential: ExecCredential?) throws(DeploymentError)
        -> HTTPClientRequest
    {
        var request: HTTPClientRequest = request
        request.tlsConfiguration = tls
        request.headers.add(contentsOf: headers)
        guard usesTLS else {
            request.headers.remove(name: "authorization")
            return request
        }
        if let (chain, key) = credential?.certificate {
            request.tlsConfiguration?.certificateChain = chain.map { .certificate($0) }
            request.tlsConfiguration?.privateKey = .privateKey(key)
        }
        guard let token = try bearer() ?? credential?.token else { return request }
        guard token.utf8.allSatisfy({ (0x21...0x7E).contains($0) }) else {
            throw DeploymentError(.invalid, "the token has blanks or characters that are not ASCII")
        }
        request.headers.replaceOrAdd(name: "authorization", value: "Bearer \(token)")
        return request
    }

    private var usesTLS: Bool { server.hasPrefix("https:") }

    private func bearer() throws(DeploymentError) -> String? {
        switch token {
        case nil: nil
        case .text(let text): text
        case .file(let path): try Self.line(in: path)
        }
    }

    /// Returns nil if no context is selected.
    private static func read(_ paths: [String], context: String?, environment: [String: String])
        throws(DeploymentError) -> KubernetesAccess?
    {
        do {
            let config: Kubeconfig = try Kubeconfig(paths: paths)
            return try (context ?? config.currentContext).map {
                try config.access(context: $0, environment: environment)
            }
        } catch {
            throw DeploymentError(.invalid, ErrorText.describe(error))
        }
    }

    private static func noContext(in paths: [String]) -> DeploymentError {
        DeploymentError(.invalid, "there is no current-context in \(paths.joined(separator: " or "))")
    }

    private static func line(in path: String) throws(DeploymentError) -> String {
        guard let text = try? String(contentsOfFile: path, encoding: .utf8) else {
            throw DeploymentError(.invalid, "\(path) cannot be read")
        }
        return text.trimmingCharacters(in: .whitespacesAndNewlines)
    }
}
