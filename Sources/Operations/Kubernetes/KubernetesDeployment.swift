public import ApusDeployment
import ApusJSON
import Foundation
import NIOHTTP1

/// The Deployments of one namespace of Kubernetes, as a `Deployment`: each is a service, and its pods are the instances.
///
/// The annotations `apus/least-replicas` and `apus/most-replicas` bound what `scale` accepts: 1 and 100 by default. It needs
/// `get`, `list` and `patch` on deployments, `update` on deployments/scale, `list` on replicasets, `list` and `delete` on pods,
/// and `create` on pods/eviction.
public struct KubernetesDeployment: Deployment {
    /// Of a change to an object that others change too.
    static let maxAttempts = 5
    private static let (apps, core) = ("/apis/apps/v1", "/api/v1")
    private static let replicasBeforeStop = "apus/replicas-before-stop"

    private let api: KubernetesAPI

    /// - Parameter timeout: for each request.
    public init(_ access: KubernetesAccess, timeout: Duration = .seconds(30)) {
        api = KubernetesAPI(access: access, timeout: timeout)
    }

    public func services() async throws -> [DeployedService] {
        // In this order, the ReplicaSet of every pod is there.
        let pods: [PodObject] = try await api.list(api.path(Self.core, "pods"))
        let sets: [WorkloadObject] = try await api.list(api.path(Self.apps, "replicasets"))
        let deployments: [WorkloadObject] = try await api.list(api.path(Self.apps, "deployments"))
        let podsBySet = Dictionary(grouping: pods.filter { !$0.isOver }, by: \.metadata.controller)
        let setsByDeployment = Dictionary(grouping: sets, by: \.metadata.controller)
        return deployments.map { deployment in
            let name = deployment.metadata.name
            let instances = setsByDeployment[deployment.metadata.uid, default: []].flatMap { set in
                let revision = set.revision
                return podsBySet[set.metadata.uid, default: []].map { $0.instance(of: name, revision: revision) }
            }
            return DeployedService(
                name: name, replicas: deployment.replicas, replicaRange: deployment.replicaRange,
                revision: deployment.revision,
                instances: instances.sorted { $0.name < $1.name })
        }.sorted { $0.name < $1.name }
    }

    public func scale(_ service: String, to replicas: Int) async throws {
        try await change(service) { deployment in
            try DeployedService.check(replicas, in: deployment.replicaRange, of: service)
            try await setScale(of: deployment, to: replicas)
        }
    }

    public func stop(_ service: String) async throws {
        try await change(service) { deployment in
            guard deployment.replicas > 0 else { return }
            let metadata: JSONValue = [
                "resourceVersion": .string(deployment.metadata.resourceVersion),
                "annotations": [Self.replicasBeforeStop: .string("\(deployment.replicas)")],
            ]
            try await api.send(.PATCH, path(of: service), ["metadata": metadata, "spec": ["replicas": 0]])
        }
    }

    public func start(_ service: String) async throws {
        try await change(service) { deployment in
            guard deployment.replicas == 0 else { return }
            let (before, range) = (deployment.number(Self.replicasBeforeStop) ?? 1, deployment.replicaRange)
            try await setScale(of: deployment, to: max(1, range.lowerBound, min(before, range.upperBound)))
        }
    }

    /// As `kubectl rollout restart`; the Deployment's strategy sets the pace.
    public func restart(service: String) async throws {
        try await change(service) { deployment in
            guard deployment.spec.paused != true else {
                throw DeploymentError(.refused, "the rollout of \(service) is paused; see `kubectl rollout resume`")
            }
            // With fractions, so that a second restart within a second is one.
            let now = Date.now.formatted(Date.ISO8601FormatStyle(includingFractionalSeconds: true))
            let template: JSONValue = ["metadata": ["annotations": ["kubectl.kubernetes.io/restartedAt": .string(now)]]]
            try await api.send(.PATCH, path(of: service), ["spec": ["template": template]])
        }
    }

    public func restart(instance: String, force: Bool) async throws {
        // A pod that is not a Deployment's might not come back.
        let names = try await services().flatMap(\.instances).map(\.name)
        guard names.contains(instance) else { throw DeploymentError.unknown("instance", instance, among: names) }
        if force {
            let options: JSONValue = ["apiVersion": "v1", "kind": "DeleteOptions", "gracePeriodSeconds": 0]
            try await api.send(.DELETE, api.path(Self.core, "pods", instance), options)
        } else {
            let metadata: JSONValue = ["name": .string(instance), "namespace": .string(api.access.namespace)]
            try await api.send(
                .POST, api.path(Self.core, "pods", instance, "eviction"),
                ["apiVersion": "policy/v1", "kind": "Eviction", "metadata": metadata])
        }
    }

    private func path(of service: String) throws -> String { try api.path(Self.apps, "deployments", service) }

    private func setScale(of deployment: WorkloadObject, to replicas: Int) async throws {
        let metadata: JSONValue = [
            "name": .string(deployment.metadata.name), "namespace": .string(api.access.namespace),
            "resourceVersion": .string(deployment.metadata.resourceVersion),
        ]
        try await api.send(
            .PUT, path(of: deployment.metadata.name) + "/scale",
            [
                "apiVersion": "autoscaling/v1", "kind": "Scale", "metadata": metadata,
                "spec": ["replicas": .integer(Int64(replicas))],
            ])
    }

    /// Reads the Deployment and calls `write`, again if somebody changed it in between.
    private func change(_ service: String, write: (WorkloadObject) async throws -> Void) async throws {
        for attempt in 1...Self.maxAttempts {
            do {
                return try await write(api.get(path(of: service)))
            } catch let error as DeploymentError where error.code == .conflict && attempt < Self.maxAttempts {
                try await Task.sleep(for: .milliseconds(Int.random(in: 10...30) * attempt))
            }
        }
    }
}

extension WorkloadObject {
    fileprivate var replicas: Int { spec.replicas ?? 1 }

    fileprivate var replicaRange: ClosedRange<Int> {
        let most = number("apus/most-replicas")
        let least = number("apus/least-replicas") ?? 1
        return min(least, most ?? least)...(most ?? max(least, replicas, ServicePlan.maxReplicas))
    }

    fileprivate func number(_ annotation: String) -> Int? {
        metadata.annotations?[annotation].flatMap { UInt16($0) }.map(Int.init)
    }
}
