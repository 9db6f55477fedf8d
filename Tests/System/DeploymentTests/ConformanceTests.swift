import ApusDeployment
import ApusKubernetes
import Foundation
import TestSupport
import TestTiers
import Testing

/// Tests that every `Deployment` must pass. Each has `web`, with 2 of 1 to 4 instances, and `db`, with exactly one.
@Suite(.tags(.system), KubernetesCluster()) struct ConformanceTests {
    enum Engine: CaseIterable {
        case supervisor, client, kubernetes, statefulSets

        var isKubernetes: Bool { self == .kubernetes || self == .statefulSets }

        /// Runs `body` with a new deployment. Its `crash` kills an instance without going through the engine.
        func run(_ body: (any Deployment, _ crash: (DeployedInstance) async throws -> Void) async throws -> Void)
            async throws
        {
            guard !isKubernetes else {
                let kind = self == .kubernetes ? "Deployment" : "StatefulSet"
                return try await KubernetesNamespace.run(
                    KubernetesNamespace.workload(kind, "web", spec: "replicas: 2,"),
                    KubernetesNamespace.workload(kind, "db", most: 1)
                ) { namespace in
                    let deployment = try namespace.deployment()
                    for name in ["web", "db"] { try await deployment.settled(name) }
                    try await body(deployment) { try await namespace.reportCrash(of: $0.name) }
                }
            }
            let common = "command: [sleep, 600], ports: {http: free}, ready: {command: 'true'}"
            try await RunningStack.run(
                "web: {\(common), replicas: {count: 2, most: 4}}", "db: {\(common), replicas: {most: 1}}"
            ) {
                try await body(self == .client ? $0.client : $0.supervisor) { kill(try #require($0.process), SIGKILL) }
            }
        }
    }

    @Test(arguments: Engine.allCases) func `it lists services and their instances`(engine: Engine) async throws {
        let before = Date.now - 2
        try await engine.run { deployment, _ in
            let services = try await deployment.services()
            #expect(services.map(\.name) == ["db", "web"])
            #expect(services.map(\.replicaRange) == [1...1, 1...4])
            #expect(services.map(\.instances.count) == [1, 2])
            for service in services {
                for instance in service.instances {
                    #expect(instance.service == service.name && instance.name.hasPrefix(service.name + "-"))
                    #expect(instance.state == .ready && instance.revision == service.revision)
                    #expect(instance.restarts == 0 && instance.lastEnd == nil && instance.address != nil)
                    #expect((before...Date.now).contains(try #require(instance.started)))
                }
            }
        }
    }

    @Test(arguments: Engine.allCases) func `scaling keeps the revision and the instances that stay`(engine: Engine)
        async throws
    {
        try await engine.run { deployment, _ in
            let before = try await deployment.service("web")
            try await deployment.scale("web", to: 4)
            let more = try await deployment.settled("web")
            #expect(more.instances.count == 4 && more.revision == before.revision)
            #expect(Set(more.instances).isSuperset(of: before.instances))
            try await deployment.scale("web", to: 1)
            let fewer = try await deployment.settled("web")
            #expect(fewer.instances.count == 1 && more.instances.contains(fewer.instances[0]))
        }
    }

    @Test(arguments: Engine.allCases) func `a stopped service starts with its previous number of instances`(
        engine: Engine
    )
        async throws
    {
        try await engine.run { deployment, _ in
            try await deployment.scale("web", to: 3)
            for _ in 0..<2 { try await deployment.stop("web") }
            #expect(try await deployment.settled("web").instances.isEmpty)
            try await deployment.start("web")
            #expect(try await deployment.settled("web").instances.count == 3)
            try await deployment.scale("web", to: 2)
            try await deployment.start("web")
            #expect(try await deployment.settled("web").instances.count == 2)
        }
    }

    @Test(arguments: Engine.allCases) func `a restart brings a new revision, and some instance is always ready`(
        engine: Engine
    )
        async throws
    {
        try await engine.run { deployment, _ in
            var revisions = [try await deployment.service("web").revision]
            for _ in 0..<2 {
                try await deployment.restart(service: "web")
                let revision = try await deployment.service("web").revision
                #expect(!revisions.contains(revision))
                revisions.append(revision)
                try await eventually {
                    let web = try await deployment.service("web")
                    #expect(web.instances.contains { $0.state == .ready })
                    return web.isSettled
                }
            }
            #expect(try await deployment.service("web").instances.map(\.restarts) == [0, 0])
        }
    }

    @Test(arguments: Engine.allCases, [false, true])
    func `one instance is replaced, and the other stays`(engine: Engine, force: Bool) async throws {
        try await engine.run { deployment, _ in
            let before = try await deployment.service("web")
            try await deployment.restart(instance: before.instances[0].name, force: force)
            let after = try await deployment.settled("web")
            #expect(after.instances.contains(before.instances[1]))
            // The successor in a StatefulSet has the same name, and may start within the same second.
            #expect(engine == .statefulSets || !after.instances.contains(before.instances[0]))
            #expect(after.revision == before.revision && after.instances.map(\.restarts) == [0, 0])
        }
    }

    @Test(arguments: Engine.allCases) func `a crash is counted and described`(engine: Engine) async throws {
        try await engine.run { deployment, crash in
            try await crash(deployment.service("db").instances[0])
            try await eventually { try await deployment.service("db").instances[0].restarts == 1 }
            let end = try await deployment.settled("db").instances[0].lastEnd
            #expect(end == (engine.isKubernetes ? "ended with status 137 (OOMKilled)" : "was killed by signal 9"))
        }
    }

    @Test(arguments: Engine.allCases) func `an unknown name or a number out of range is rejected, and changes nothing`(
        engine: Engine
    ) async throws {
        try await engine.run { deployment, _ in
            let before = try await deployment.services()
            for count in [-1, 0, 5] {
                await expectFailure(.outOfRange, "web can have 1 to 4 instances, not \(count)") {
                    try await deployment.scale("web", to: count)
                }
            }
            for name in ["nobody", "../web", "stray"] {
                await expectFailure(.notFound, name) { _ = try await deployment.service(name) }
                await expectFailure(.notFound, name) { try await deployment.scale(name, to: 1) }
                await expectFailure(.notFound, name) { try await deployment.stop(name) }
                await expectFailure(.notFound, name) { try await deployment.start(name) }
                await expectFailure(.notFound, name) { try await deployment.restart(service: name) }
                await expectFailure(.notFound, name) { try await deployment.restart(instance: name, force: true) }
            }
            #expect(try await deployment.services() == before)
        }
    }
}

extension Deployment {
    @discardableResult
    func settled(_ name: String) async throws -> DeployedService {
        try await settled(name, within: RunningStack.waitTimeout)
    }
}
