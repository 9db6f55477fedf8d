import ApusDeployment
import ApusJSON
import Foundation
import NIOHTTP1
import TestSupport
import Testing

@testable import ApusKubernetes

/// A new namespace in the suite's `KubernetesCluster`. Its pods are reported as ready, but run no containers.
///
/// The service account `apus` and the user of `TestCertificates.client` have exactly the role of the manual.
struct KubernetesNamespace {
    static let certificateUser = """
        client-certificate-data: \(base64(TestCertificates.client)), client-key-data: \(base64(TestCertificates.clientKey))
        """

    let name = "test-\(UInt32.random(in: 0 ... .max))"
    let folder: TemporaryDirectory
    let server: KubeAPIServer
    let admin: KubernetesAPI

    private init() throws {
        folder = try TemporaryDirectory()
        server = try #require(KubernetesCluster.server)
        var access = try KubernetesAccess.kubeconfig(server.kubeconfig)
        access.namespace = name
        admin = KubernetesAPI(access: access, timeout: RunningStack.waitTimeout)
        try folder.write(TestCertificates.authority, to: "ca.crt")
    }

    /// Creates the objects, and runs `body`.
    static func run(_ objects: String..., body: (KubernetesNamespace) async throws -> Void) async throws {
        let namespace = try KubernetesNamespace()
        try await namespace.create(objects)
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask { try? await namespace.startPods() }
            defer { group.cancelAll() }
            try await body(namespace)
        }
    }

    /// - Parameters:
    ///   - spec: further members, each followed by a comma.
    ///   - pod: the same, for the spec of its pods.
    static func workload(_ kind: String, _ name: String, most: Int = 4, spec: String = "", pod: String = "") -> String {
        """
        apiVersion: apps/v1
        kind: \(kind)
        metadata: {name: \(name), annotations: {apus/most-replicas: "\(most)"}}
        spec: {\(spec) selector: {matchLabels: {app: \(kind)-\(name)}}, template: {metadata: {labels: {app: \(kind)-\(name)}},
          spec: {\(pod) tolerations: [{operator: Exists}], containers: [{name: main, image: app, ports: [{containerPort: 80}]}]}}}
        """
    }

    static func base64(_ text: String) -> String { Data(text.utf8).base64EncodedString() }

    /// Writes a kubeconfig, and returns its path.
    func kubeconfig(
        server url: String? = nil, cluster: String = "certificate-authority: ca.crt", user: String = certificateUser
    ) throws -> String {
        try folder.write(
            """
            apiVersion: v1
            kind: Config
            current-context: test
            preferences: {}
            contexts:
              - {name: foreign, context: {cluster: test, user: tester, namespace: kube-system}}
              - {name: test, context: {cluster: test, user: tester, namespace: \(name)}}
            clusters:
              - {name: test, cluster: {server: "\(url ?? server.url)", \(cluster)}}
            users:
              - {name: tester, user: {\(user)}}
            """, to: "kubeconfig")
    }

    func deployment(
        server url: String? = nil, cluster: String = "certificate-authority: ca.crt", user: String = certificateUser
    ) throws -> KubernetesDeployment {
        KubernetesDeployment(
            try .kubeconfig(kubeconfig(server: url, cluster: cluster, user: user)), timeout: RunningStack.waitTimeout)
    }

    /// Returns a new token of the service account `apus`.
    func token(audience: String = "https://localhost") async throws -> String {
        try await server.kubectl("-n", name, "create", "token", "apus", "--audience", audience)
            .trimmingCharacters(in: .newlines)
    }

    /// Reports the status of a pod, as a kubelet does.
    func report(_ status: JSONValue, of pod: String) async throws {
        try await admin.send(.PATCH, admin.path("/api/v1", "pods", pod, "status"), ["status": status])
    }

    func reportCrash(of pod: String) async throws {
        let end: JSONValue = ["terminated": ["exitCode": 137, "reason": "OOMKilled"]]
        try await report(Self.running(restarts: 1, lastState: end), of: pod)
    }

    private static func running(restarts: JSONValue = 0, lastState: JSONValue = [:]) -> JSONValue {
        let now = JSONValue.string(Date.now.formatted(.iso8601))
        let container: JSONValue = [
            "name": "main", "restartCount": restarts, "state": ["running": ["startedAt": now]], "lastState": lastState,
        ]
        let ready: JSONValue = ["type": "Ready", "status": "True", "lastTransitionTime": now]
        return ["phase": "Running", "podIP": "192.0.2.7", "containerStatuses": [container], "conditions": [ready]]
    }

    private func create(_ objects: [String]) async throws {
        let page = "docs/guides/operations/deployment.md"
        let rules = try #require(
            PageSamples.blocks(of: page, from: "```yaml", to: "```").first { $0.hasPrefix("rules:") })
        let rbac = "apiVersion: rbac.authorization.k8s.io/v1\nmetadata: {name: apus}"
        let standard = [
            "apiVersion: v1\nkind: Namespace\nmetadata: {name: \(name)}",
            "apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: apus}",
            "\(rbac)\nkind: Role\n\(rules)",
            """
            \(rbac)
            kind: RoleBinding
            roleRef: {kind: Role, name: apus}
            subjects: [{kind: User, name: client}, {kind: ServiceAccount, name: apus}]
            """,
            "apiVersion: v1\nkind: Pod\nmetadata: {name: stray}\nspec: {containers: [{name: main, image: app}]}",
        ]
        try await server.kubectl(
            "-n", name, "create", "--validate=false", "-f-", input: (standard + objects).joined(separator: "\n---\n"))
        // The authorizer learns of the role through a watch.
        let deployment = try deployment()
        try await eventually { (try? await deployment.services()) != nil }
    }

    private func startPods() async throws {
        try await eventually(within: .seconds(3_600)) {
            let pods: [PodObject]? = try? await admin.list(admin.path("/api/v1", "pods"))
            for pod in pods ?? [] where pod.status?.phase == "Pending" {
                try? await report(Self.running(), of: pod.metadata.name)
            }
            return false
        }
    }
}
