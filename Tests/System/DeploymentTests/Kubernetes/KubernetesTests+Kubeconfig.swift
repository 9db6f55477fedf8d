import ApusDeployment
import AsyncHTTPClient
import Foundation
import NIOHTTP1
import TestSupport
import Testing

@testable import ApusKubernetes

extension ConformanceTests.KubernetesTests {
    @Test func `a pod uses its service account, whose token may change`() async throws {
        try await Space.run { space in
            let environment = [
                "KUBERNETES_SERVICE_HOST": "localhost", "KUBERNETES_SERVICE_PORT": "\(space.server.port)",
            ]
            try space.folder.write(space.name, to: "namespace")
            try space.folder.write("expired\n", to: "token")
            let deployment = KubernetesDeployment(try .inCluster(environment: environment, account: space.folder.path))
            await expectFailure(.permissionDenied, "401") { _ = try await deployment.services() }
            try space.folder.write(await space.token(), to: "token")
            _ = try await deployment.services()
            let moved = environment.merging(["POD_NAMESPACE": "other"]) { $1 }
            #expect(try KubernetesAccess.inCluster(environment: moved, account: space.folder.path).namespace == "other")
            await expectFailure(.invalid, "not a pod") {
                _ = try KubernetesAccess.inCluster(environment: [:], account: space.folder.path)
            }
        }
    }

    @Test func `a kubeconfig gives certificates, tokens, impersonation and contexts`() async throws {
        try await Space.run { space in
            let token = try await space.token()
            try space.folder.write(token + "\n", to: "token")
            let users = [
                "tokenFile: token, token: stale", "tokenFile: missing, token: \(token)",
                "token: \(token), client-certificate: '', client-key-data: null, as: '', exec: null",
                "auth-provider: {name: oidc, config: {id-token: \(token)}}",
                "token: admin, as: client, as-uid: '7', as-groups: [a, b], as-user-extra: {example.com/team: [shop]}",
            ]
            for user in users { _ = try await space.deployment(user: user).services() }
            await expectFailure(.permissionDenied, #"User "nobody" cannot"#) {
                _ = try await space.deployment(user: "token: admin, as: nobody").services()
            }
            _ = try await space.deployment(user: "token: admin, as: nobody, as-groups: ['system:masters']").services()
            await expectFailure(.permissionDenied, "system:anonymous") {
                _ = try await space.deployment(user: "").services()
            }
            await expectFailure(.permissionDenied, "pods is forbidden") {
                _ = try await KubernetesDeployment(.kubeconfig(space.kubeconfig(), context: "foreign")).services()
            }
            // The API server itself has no basic authentication.
            var access = try KubernetesAccess.kubeconfig(space.kubeconfig(user: "username: ada, password: secret"))
            let request = HTTPClientRequest(url: "/")
            #expect(try access.sign(request, with: nil).headers["authorization"] == ["Basic YWRhOnNlY3JldA=="])
            access.server = "http://localhost"
            #expect(try access.sign(request, with: nil).headers["authorization"] == [])
        }
    }

    @Test func `the files of KUBECONFIG are merged as kubectl merges them`() async throws {
        try await Space.run { space in
            let other = try TemporaryDirectory()
            try other.write(await space.token(), to: "token")
            let first = """
                current-context: ""
                clusters: null
                users: [{name: u, user: {tokenFile: token}}]
                contexts: [{name: mine, context: {cluster: test, user: u, namespace: \(space.name)}}]
                """
            let second = """
                {"current-context": "mine", "users": [{"name": "u", "user": {"token": "wrong", "as": "nobody"}}],
                 "contexts": [{"name": "mine", "context": {"cluster": "none"}}]}
                """
            let paths = [
                other.file("missing"), "", try other.write("", to: "empty"), try other.write(first, to: "first"),
                try other.write(second, to: "second"), try space.kubeconfig(user: "token: wrong"),
            ]
            let list = paths.joined(separator: ":")
            let access = try KubernetesAccess.standard(environment: ["KUBECONFIG": list])
            #expect(access.namespace == space.name)
            _ = try await KubernetesDeployment(access).services()
            let kubectl = try CondaProgram.path("kubectl", in: "kubernetes")
            try await ForeignProgram(["KUBECONFIG=\(list)", "HOME=\(other.path)", kubectl, "get", "pods"]).run()
        }
    }

    @Test func `the server's certificate is checked for the name in the kubeconfig, also through a proxy`() async throws
    {
        try await Space.run { space in
            let address = "127.0.0.1:\(space.server.port)"
            let own = "certificate-authority: \(space.server.folder.file("apiserver.crt"))"
            let accepted = [
                "certificate-authority-data: \(Space.base64(TestCertificates.authority)), tls-server-name: localhost",
                "insecure-skip-tls-verify: true", own, "\(own), tls-server-name: kubernetes.default",
                "\(own), tls-server-name: 10.0.0.1",
            ]
            for cluster in accepted { _ = try await space.deployment(server: address, cluster: cluster).services() }
            let rejected = [
                "certificate-authority: ca.crt", "certificate-authority: ca.crt, tls-server-name: kubernetes",
                "\(own), tls-server-name: other", "\(own), tls-server-name: 10.0.0.2",
            ]
            for cluster in rejected {
                await expectFailure(.permissionDenied, "is not trusted") {
                    _ = try await space.deployment(server: address, cluster: cluster).services()
                }
            }
            // Nothing listens on this port, so only the proxy leads to the server.
            let port = try await freePorts(1)[0]
            try await withProxy(to: space) { proxy in
                let cluster = "\(own), proxy-url: '\(proxy.replacing("//", with: "//ada:secret@"))'"
                _ = try await space.deployment(server: "https://127.0.0.1:\(port)", cluster: cluster).services()
                await expectFailure(.permissionDenied, "not valid for 127.0.0.3") {
                    _ = try await space.deployment(server: "https://127.0.0.3:\(port)", cluster: cluster).services()
                }
            }
        }
    }

    @Test(arguments: [
        ("api.example", "", true), ("localhost", "", false), ("127.0.0.9", "", false), ("[::1]", "", false),
        ("api.example", "*", false), ("api.example", "a, example", false), ("api.example", ".example", false),
        ("example", ".example", true), ("myexample", "example", true), ("example", "example:443", false),
        ("example", "example:80", true), ("192.0.2.7", "192.0.2.0/24", false), ("192.0.2.7", "2.7", true),
    ])
    func `the environment selects a proxy as in Go`(host: String, exempt: String, usesProxy: Bool) throws {
        let proxy = try KubernetesProxy(
            nil, server: #require(URL(string: "https://\(host)")),
            environment: ["https_proxy": "127.0.0.1:3128", "NO_PROXY": exempt])
        #expect(proxy?.settings.port == (usesProxy ? 3128 : nil))
    }

    @Test func `mistakes in a kubeconfig are named with their line, and so is a server that is unavailable`()
        async throws
    {
        try await Space.run { space in
            let mistakes = [
                ("exec: {command: ./login}", "kubeconfig:11: users[0].user.exec: 'apiVersion' is missing"),
                ("exec: {command: ./login, apiVersion: client.authentication.k8s.io/v1alpha1}", "/v1beta1, found"),
                ("client-key-data: secret", "kubeconfig:11: users[0].user.client-key-data: is not PEM in Base64"),
                ("client-certificate-data: \(Space.base64(TestCertificates.client))", "go together"),
                ("auth-provider: {name: gcp}", "use an exec plugin"), ("as-groups: [a]", "needs a user"),
                ("token: a, username: b", "cannot be combined"),
            ]
            for (user, message) in mistakes {
                await expectFailure(.invalid, message) { _ = try space.deployment(user: user) }
            }
            for (cluster, message) in [("certificate-authority: x", "x cannot be read"), ("proxy-url: x", "socks5")] {
                await expectFailure(.invalid, message) { _ = try space.deployment(cluster: cluster) }
            }
            await expectFailure(.invalid, "no context 'x' (there are: foreign, test)") {
                _ = try KubernetesAccess.kubeconfig(space.kubeconfig(), context: "x")
            }
            await expectFailure(.invalid, "no current-context") {
                _ = try KubernetesAccess.kubeconfig(space.folder.write("", to: "empty"))
            }
            await expectFailure(.invalid, "no kubeconfig") {
                _ = try KubernetesAccess.standard(environment: ["HOME": space.folder.path])
            }
            await expectFailure(.unavailable, "cannot reach Kubernetes") {
                _ = try await space.deployment(server: "https://127.0.0.1:\(freePorts(1)[0])").services()
            }
        }
    }
}
