import ApusDeployment
import Foundation
import TestSupport
import Testing

@testable import ApusKubernetes

struct KubernetesTests {
    private func base64(_ text: String) -> String { Data(text.utf8).base64EncodedString() }

    @Test func `Kubernetes' own client accepts the server, and makes the requests that we make`() async throws {
        try await APIServer.run { server in
            let deployment = try server.deployment()
            try await deployment.stop("web")
            try await deployment.start("web")
            try await deployment.restart(service: "web")
            for force in [false, true] {
                try await deployment.restart(instance: deployment.settled("web").instances[0].name, force: force)
            }
            try server.order("crash \(try await deployment.settled("web").instances[0].name)")
            let environment = ProcessInfo.processInfo.environment
            let cache = environment["XDG_CACHE_HOME"] ?? "\(environment["HOME"] ?? "")/.cache"
            let output = try await ForeignProgram([
                "PYTHONPATH=\(cache)/apus/python/kubernetes", "no_proxy=*", "NO_PROXY=*", "python3",
                "\(RunningStack.programs)/reference_client.py", server.folder.path,
            ]).run()
            #expect(output.hasSuffix("accepted\n"))
        }
    }

    @Test func `a conflict is tried again, but not for ever`() async throws {
        try await APIServer.run { server in
            let deployment = try server.deployment()
            try server.order("conflicts \(KubernetesDeployment.maxAttempts - 1)")
            try await deployment.scale("web", to: 3)
            try server.order("conflicts \(KubernetesDeployment.maxAttempts)")
            await expectFailure(.conflict, "the object has been modified") { try await deployment.stop("web") }
            #expect(try await deployment.service("web").replicas == 3)
        }
    }

    @Test func `a disruption budget stops a restart unless it is forced, and a paused rollout stops one`() async throws
    {
        try await APIServer.run { server in
            let deployment = try server.deployment()
            let pod = try await deployment.settled("web").instances[0].name
            try server.order("budget 10", "pause db")
            await expectFailure(.refused, "disruption budget") {
                try await deployment.restart(instance: pod, force: false)
            }
            await expectFailure(.refused, "paused") { try await deployment.restart(service: "db") }
            try await deployment.restart(instance: pod, force: true)
            #expect(try await !deployment.settled("web").instances.contains { $0.name == pod })
        }
    }

    @Test func `a pod that fails its probe is unready, and one that was evicted is no instance`() async throws {
        try await APIServer.run { server in
            let deployment = try server.deployment()
            let (web, db) = (
                try await deployment.settled("web").instances[0], try await deployment.settled("db").instances[0]
            )
            try server.order("unready \(web.name)", "evicted \(db.name)")
            #expect(try await deployment.service("web").instances.map(\.state) == [.unready, .ready])
            #expect(try await deployment.settled("db").instances[0].name != db.name)
            await expectFailure(.timedOut, "\(web.name) is unready") {
                try await deployment.settled("web", within: .zero)
            }
        }
    }

    @Test func `a pod uses its service account, whose token may change`() async throws {
        try await APIServer.run { server in
            let environment = ["KUBERNETES_SERVICE_HOST": "localhost", "KUBERNETES_SERVICE_PORT": "\(server.port)"]
            let deployment = KubernetesDeployment(try .inCluster(environment: environment, account: server.folder.path))
            #expect(try await deployment.services().count == 2)
            try server.folder.write("second", to: "token")
            #expect(try await deployment.services().count == 2)
            await expectFailure(.permissionDenied, "401") { _ = try await server.deployment().services() }
            await expectFailure(.invalid, "not a pod") {
                _ = try KubernetesAccess.inCluster(environment: [:], account: server.folder.path)
            }
        }
    }

    @Test func `a kubeconfig gives certificates, tokens and contexts`() async throws {
        try await APIServer.run { server in
            let (certificate, key) = (base64(TestCertificates.client), base64(TestCertificates.clientKey))
            let ways = [
                (
                    "certificate-authority-data: \(base64(TestCertificates.authority))",
                    "client-certificate-data: \(certificate), client-key-data: \(key)"
                ),
                ("insecure-skip-tls-verify: true", "tokenFile: token"),
            ]
            for (cluster, user) in ways {
                let paths = "\(server.folder.file("missing")):\(try server.kubeconfig(cluster: cluster, user: user))"
                #expect(
                    try await KubernetesDeployment(.standard(environment: ["KUBECONFIG": paths])).services().count == 2)
            }
            await expectFailure(.permissionDenied, "pods is forbidden") {
                _ = try await KubernetesDeployment(.kubeconfig(server.kubeconfig(), context: "foreign")).services()
            }
            await expectFailure(.permissionDenied, "is not trusted") {
                let path = try server.kubeconfig(
                    cluster: "certificate-authority-data: \(base64(TestCertificates.stranger))")
                _ = try await KubernetesDeployment(.kubeconfig(path)).services()
            }
        }
    }

    @Test func `mistakes in a kubeconfig are named with their line, and so is a server that is away`() async throws {
        let server = APIServer(folder: try TemporaryDirectory(), port: try await freePorts(1)[0])
        let mistakes = [
            ("exec: {command: aws}", "kubeconfig:11: users[0].user.exec: is not supported"),
            ("client-key-data: secret", "kubeconfig:11: users[0].user.client-key-data: is not PEM in Base64"),
            ("client-certificate-data: \(base64(TestCertificates.client))", "go together"),
        ]
        for (user, message) in mistakes {
            await expectFailure(.invalid, message) {
                _ = try KubernetesAccess.kubeconfig(server.kubeconfig(cluster: "", user: user))
            }
        }
        await expectFailure(.invalid, "ca.crt cannot be read") { _ = try server.deployment() }
        let path = try server.kubeconfig(cluster: "")
        await expectFailure(.invalid, "no context 'x' (there are: foreign, test)") {
            _ = try KubernetesAccess.kubeconfig(path, context: "x")
        }
        await expectFailure(.invalid, "no kubeconfig") {
            _ = try KubernetesAccess.standard(environment: ["HOME": server.folder.path])
        }
        await expectFailure(.unavailable, "cannot reach Kubernetes") {
            _ = try await KubernetesDeployment(.kubeconfig(path)).services()
        }
    }
}
