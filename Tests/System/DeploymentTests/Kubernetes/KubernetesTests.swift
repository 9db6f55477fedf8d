import ApusDeployment
import ApusJSON
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusKubernetes

extension ConformanceTests {
    /// This suite is nested so that both suites share one API server.
    struct KubernetesTests {
        typealias Space = KubernetesNamespace

        static let web = Space.workload("Deployment", "web", spec: "replicas: 2,")

        /// Runs `body` with the URL of `front_proxy.py`.
        func withProxy(to space: Space, _ body: (String) async throws -> Void) async throws {
            let script = "\(RunningStack.programs)/front_proxy.py"
            try await ForeignProgram(["python3", "-S", script, "\(space.server.port)", KubeAPIServer.adminToken])
                .serving {
                    try await body("http://127.0.0.2:\($0[0])")
                }
        }

        @Test func `every kind of workload is a service, and a name that is taken gets its kind`() async throws {
            let others = ["StatefulSet", "DaemonSet"].map { Space.workload($0, "web") }
            try await Space.run(Self.web, others[0], others[1], Space.workload("ReplicaSet", "bare")) { space in
                let deployment = try space.deployment()
                let names = ["bare", "daemonset/web", "statefulset/web", "web"]
                try await eventually { try await deployment.services().map(\.instances.count) == [1, 1, 1, 2] }
                #expect(try await deployment.services().map(\.name) == names)
                for name in ["bare", "statefulset/web"] {
                    try await deployment.scale(name, to: 3)
                    #expect(try await deployment.settled(name).instances.count == 3)
                }
                #expect(try await deployment.service("web").replicas == 2)
                await expectFailure(.refused, "no rollouts") { try await deployment.restart(service: "bare") }
                await expectFailure(.invalid, "is a DaemonSet") { try await deployment.scale(names[1], to: 2) }
                await expectFailure(.invalid, "is a DaemonSet") { try await deployment.stop(names[1]) }

                let before = try await deployment.settled(names[1])
                try await deployment.restart(service: names[1])
                #expect(try await deployment.settled(names[1]).revision != before.revision)
                #expect(try await deployment.service(names[1]).instances[0].name != before.instances[0].name)

                let pages: [PodObject] = try await space.admin.list(space.admin.path("/api/v1", "pods"), pageSize: 2)
                #expect(Set(pages.map(\.metadata.name)).count == 10)
            }
        }

        @Test func `the pods of a DaemonSet are current again after a rollback`() async throws {
            try await Space.run(Space.workload("DaemonSet", "agent", spec: "updateStrategy: {type: OnDelete},")) {
                space in
                let deployment = try space.deployment()
                try await eventually { try await deployment.service("agent").replicas == 1 }
                let before = try await deployment.settled("agent")
                try await space.server.kubectl("-n", space.name, "set", "image", "daemonset/agent", "main=other")
                #expect(try await !deployment.service("agent").isSettled)
                try await space.server.kubectl("-n", space.name, "set", "image", "daemonset/agent", "main=app")
                let after = try await deployment.settled("agent")
                #expect(after.revision == before.revision && after.instances == before.instances)
            }
        }

        @Test func `a role for Deployments alone still lists them`() async throws {
            try await Space.run(Self.web, Space.workload("StatefulSet", "db")) { space in
                let rule =
                    #"{"apiGroups": ["", "apps"], "resources": ["pods", "replicasets", "deployments"], "verbs": ["list"]}"#
                try await space.server.kubectl(
                    "-n", space.name, "patch", "role", "apus", "-p", #"{"rules": [\#(rule)]}"#)
                let deployment = try space.deployment()
                try await eventually { try await deployment.services().map(\.name) == ["web"] }
            }
        }

        @Test(arguments: [
            ("Deployment", "paused: true,", "paused"), ("StatefulSet", "updateStrategy: {type: OnDelete},", "OnDelete"),
            ("StatefulSet", "updateStrategy: {rollingUpdate: {partition: 1}},", "partition 1"),
        ])
        func `a restart that would not replace every pod is rejected`(kind: String, spec: String, reason: String)
            async throws
        {
            try await Space.run(Space.workload(kind, "db", spec: spec)) { space in
                await expectFailure(.refused, reason) { try await space.deployment().restart(service: "db") }
            }
        }

        @Test func `the pod of a StatefulSet is not replaced before its node has stopped it, even by force`()
            async throws
        {
            try await Space.run(Space.workload("StatefulSet", "db", pod: "nodeName: node,")) { space in
                let deployment = try space.deployment()
                try await deployment.settled("db")
                try await deployment.restart(instance: "db-0", force: true)
                #expect(try await deployment.service("db").instances.map(\.state) == [.stopping])
            }
        }

        @Test func `a disruption budget stops a restart unless it is forced`() async throws {
            let budget = """
                apiVersion: policy/v1
                kind: PodDisruptionBudget
                metadata: {name: web}
                spec: {minAvailable: 2, selector: {matchLabels: {app: Deployment-web}}}
                """
            try await Space.run(Self.web, budget) { space in
                let deployment = try space.deployment()
                let pod = try await deployment.settled("web").instances[0].name
                await expectFailure(.refused, "disruption budget") {
                    try await deployment.restart(instance: pod, force: false)
                }
                try await deployment.restart(instance: pod, force: true)
                #expect(try await !deployment.settled("web").instances.contains { $0.name == pod })
            }
        }

        @Test func `a pod that fails its probe is unready, and an evicted pod is not an instance`() async throws {
            try await Space.run(Self.web, Space.workload("Deployment", "db")) { space in
                let deployment = try space.deployment()
                let web = try await deployment.settled("web").instances[0]
                let db = try await deployment.settled("db").instances[0]
                let later = JSONValue.string((Date.now + 2).formatted(.iso8601))
                try await space.report(
                    ["conditions": [["type": "Ready", "status": "False", "lastTransitionTime": later]]], of: web.name)
                try await space.report(["phase": "Failed", "reason": "Evicted"], of: db.name)
                #expect(try await deployment.service("web").instances.map(\.state) == [.unready, .ready])
                #expect(try await deployment.settled("db").instances[0].name != db.name)
                await expectFailure(.timedOut, "\(web.name) is unready") {
                    try await deployment.settled("web", within: .zero)
                }
            }
        }

        @Test func `conflicts and responses with Retry-After are retried, but not for ever`() async throws {
            try await Space.run(Self.web) { space in
                try await withProxy(to: space) { proxy in
                    func scale(_ failures: String, to replicas: Int = 4) async throws {
                        try await space.deployment(server: "\(proxy)/PUT/\(failures)/").scale("web", to: replicas)
                    }
                    let (attempts, retries) = (KubernetesDeployment.maxAttempts, KubernetesAPI.maxRetries)
                    for failures in ["409/\(attempts - 1)/none", "429/\(retries)/0", "429/1/1", "503/1/0"] {
                        try await scale(failures, to: 3)
                    }
                    await expectFailure(.conflict, "409") { try await scale("409/\(attempts)/none") }
                    for failures in ["429/\(retries + 1)/0", "429/1/none", "429/1/3600"] {
                        await expectFailure(.refused, "429") { try await scale(failures) }
                    }
                    await expectFailure(.unavailable, "500") { try await scale("500/1/none") }
                }
                #expect(try await space.deployment().service("web").replicas == 3)
            }
        }

        @Test func `a token counts when it is a service account's and has the audience`() async throws {
            try await Space.run { space in
                let review = KubernetesTokenReview(try .kubeconfig(space.server.kubeconfig), audience: "mesh")
                let token = try await space.token(audience: "mesh")
                let owner = try await review.serviceAccount(of: token)
                #expect(owner?.namespace == space.name && owner?.account == "apus")
                for other in [try await space.token(audience: "vault"), KubeAPIServer.adminToken, "nonsense"] {
                    #expect(try await review.serviceAccount(of: other) == nil)
                }
                let stranger = KubernetesTokenReview(try .kubeconfig(space.kubeconfig()), audience: "mesh")
                await expectFailure(.permissionDenied, "403") { _ = try await stranger.serviceAccount(of: token) }
            }
        }

        @Test func `the commands of apus reach Kubernetes`() async throws {
            try await Space.run(Space.workload("StatefulSet", "db")) { space in
                func apus(_ words: String...) async throws -> String {
                    try await ForeignProgram(
                        [BuiltProgram.url("apus").path] + words + ["--kubeconfig", space.kubeconfig()]
                    )
                    .outcome().output
                }
                let scaled = try await apus("scale", "db", "3", "--wait", "1m")
                #expect(scaled.contains(/db +3\/3 +db-2 +ready/))
                let foreign = try await apus("ps", "-n", "other")
                #expect(foreign.contains("is forbidden"))
            }
        }

        @Test(
            .tags(.prove),
            arguments: [
                ("one-node", ["control-plane": 1...100, "postgres": 1...1, "shop-owner": 1...100], 7),
                ("production", ["control-plane": 3...100, "shop-owner": 1...100], 6),
            ])
        func `an overlay applies without a warning, and all of its workloads are listed`(
            overlay: String, ranges: [String: ClosedRange<Int>], count: Int
        ) async throws {
            try await Space.run { space in
                let path = ForeignProgram.repository.appending(path: "packaging/kubernetes/\(overlay)").path
                let objects = try await space.server.kubectl("kustomize", path)
                try await space.server.kubectl("label", "ns", space.name, "pod-security.kubernetes.io/warn=restricted")
                let output = try await space.server.kubectl(
                    "apply", "-f-", input: objects.replacing("namespace: apus\n", with: "namespace: \(space.name)\n"))
                #expect(!objects.contains("Warning") && !output.contains("Warning"), "\(output)")
                let services = try await space.deployment().services()
                #expect(services.count == count)
                for (name, range) in ranges { #expect(services.first { $0.name == name }?.replicaRange == range) }
            }
        }
    }
}
