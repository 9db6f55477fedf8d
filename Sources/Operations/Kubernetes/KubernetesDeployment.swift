public import ApusDeployment
import ApusJSON
import Foundation
import NIOHTTP1

/// The workloads of one namespace of Kubernetes, as a `Deployment`: each is a service, and its pods are the instances.
///
/// The workloads are Deployments, StatefulSets, DaemonSets, and ReplicaSets without an owner. If several have the same name, the
/// later kinds are called `statefulset/NAME` and so on. The annotations `apus/least-replicas` and `apus/most-replicas` bound what
/// `scale` accepts: 1 and 100 by default. docs/guides/operations/deployment.md has the role that it needs.
public struct KubernetesDeployment: Deployment {
    static let maxAttempts = 10
    private static let (apps, core) = ("/apis/apps/v1", "/api/v1")

    private let api: KubernetesAPI

    /// - Parameter timeout: the limit for each request, and for the total backoff between its retries.
    public init(_ access: KubernetesAccess, timeout: Duration = .seconds(30)) {
        api = KubernetesAPI(access: access, timeout: timeout)
    }

    public func services() async throws -> [DeployedService] {
        try await snapshot().map(\.service).sorted { $0.name < $1.name }
    }

    public func scale(_ service: String, to replicas: Int) async throws {
        try await resize(service) { workload in
            try DeployedService.check(replicas, in: workload.replicaRange, of: service)
            try await setScale(of: workload, to: replicas, ifUnchanged: false)
        }
    }

    public func stop(_ service: String) async throws {
        try await resize(service) { workload in
            guard workload.replicas > 0 else { return }
            let metadata: JSONValue = [
                "resourceVersion": .string(workload.object.metadata.resourceVersion),
                "annotations": [KubernetesWorkload.replicasBeforeStop: .string("\(workload.replicas)")],
            ]
            try await api.send(.PATCH, path(of: workload), ["metadata": metadata, "spec": ["replicas": 0]])
        }
    }

    public func start(_ service: String) async throws {
        try await resize(service) { workload in
            guard workload.replicas == 0 else { return }
            let (before, range) = (workload.number(KubernetesWorkload.replicasBeforeStop) ?? 1, workload.replicaRange)
            let replicas: Int = max(1, range.lowerBound, min(before, range.upperBound))
            try await setScale(of: workload, to: replicas, ifUnchanged: true)
        }
    }

    /// Does what `kubectl rollout restart` does; the workload's strategy sets the pace.
    ///
    /// - Throws: `.refused` if the rollout is paused, or would not replace every pod.
    public func restart(service: String) async throws {
        let workload: KubernetesWorkload = try await workload(named: service)
        if let obstacle = workload.restartObstacle { throw DeploymentError(.refused, obstacle) }
        // Fractional seconds, so that a second restart within one second still changes the template.
        let now = Date.now.formatted(Date.ISO8601FormatStyle(includingFractionalSeconds: true))
        let template: JSONValue = ["metadata": ["annotations": ["kubectl.kubernetes.io/restartedAt": .string(now)]]]
        try await api.send(.PATCH, path(of: workload), ["spec": ["template": template]])
    }

    public func restart(instance: String, force: Bool) async throws {
        // A pod without a workload might not come back.
        let all: [(kind: KubernetesWorkload.Kind, service: DeployedService)] = try await snapshot()
        guard let owner = all.first(where: { $0.service.instances.contains { $0.name == instance } }) else {
            throw DeploymentError.unknown("instance", instance, among: all.flatMap(\.service.instances).map(\.name))
        }
        if force {
            // Without a grace period, a StatefulSet could start a replacement while the old pod still runs.
            let grace: JSONValue = owner.kind == .statefulset ? 1 : 0
            let options: JSONValue = ["apiVersion": "v1", "kind": "DeleteOptions", "gracePeriodSeconds": grace]
            try await api.send(.DELETE, api.path(Self.core, "pods", instance), options)
        } else {
            let metadata: JSONValue = ["name": .string(instance), "namespace": .string(api.access.namespace)]
            try await api.send(
                .POST, api.path(Self.core, "pods", instance, "eviction"),
                ["apiVersion": "policy/v1", "kind": "Eviction", "metadata": metadata])
        }
    }

    /// Restores the pod template, as `kubectl rollout undo` does.
    ///
    /// - Throws: also `.refused`, as `restart(service:)` does.
    public func rollBack(_ service: String, from current: String, to revision: String) async throws {
        try await change(workload(named: service)) { workload in
            guard workload.object.revision != revision else { return }
            guard workload.object.revision == current else { throw DeploymentError.redeployed(service, since: current) }
            guard let template = workload.history.first(where: { $0.revision == revision }) else {
                throw DeploymentError.unknown("revision", revision, among: workload.history.map(\.revision))
            }
            if let obstacle = workload.restartObstacle { throw DeploymentError(.refused, obstacle) }
            let metadata: JSONValue = ["resourceVersion": .string(workload.object.metadata.resourceVersion)]
            let spec: JSONValue = ["template": template.patch(replacing: workload.object.spec.template)]
            try await api.send(.PATCH, path(of: workload), ["metadata": metadata, "spec": spec])
        }
    }

    private func snapshot() async throws -> [(kind: KubernetesWorkload.Kind, service: DeployedService)] {
        // Lists the pods first, so that the owner of every pod is in the later lists.
        let pods: [PodObject] = try await api.list(api.path(Self.core, "pods"))
        let (workloads, sets) = try await workloads()
        let podsByOwner = Dictionary(grouping: pods.filter { !$0.isOver }, by: \.metadata.controller)
        let setsByOwner = Dictionary(grouping: sets, by: \.metadata.controller)
        return workloads.map { ($0.kind, $0.service(pods: podsByOwner, sets: setsByOwner)) }
    }

    private func workloads() async throws -> (workloads: [KubernetesWorkload], sets: [WorkloadObject]) {
        let sets: [WorkloadObject] = try await list(.replicaset)
        var workloads: [KubernetesWorkload] = []
        for kind in KubernetesWorkload.Kind.allCases {
            let taken: Set<String> = Set(workloads.map(\.name))
            for object in kind == .replicaset ? sets.filter({ $0.metadata.controller == nil }) : try await list(kind) {
                let name: String = object.metadata.name
                workloads.append(
                    KubernetesWorkload(
                        name: taken.contains(name) ? "\(kind)/\(name)" : name, kind: kind, object: object))
            }
        }
        let needsRevisions: Bool = workloads.contains { [.statefulset, .daemonset].contains($0.kind) }
        var templates: [(owner: String?, number: Int, template: JSONValue)] = sets.map { set in
            let number: String? = set.metadata.annotations?["deployment.kubernetes.io/revision"]
            return (set.metadata.controller, number.flatMap { Int($0) } ?? 0, set.spec.template)
        }
        // These are optional, because only a rollback needs them.
        let revisions: [ControllerRevisionObject] =
            needsRevisions ? try await list("controllerrevisions", isOptional: true) : []
        for revision in revisions {
            guard let template = revision.data?.spec?.template else { continue }
            templates.append((revision.metadata.controller, revision.revision, template))
        }
        let byOwner = Dictionary(grouping: templates.sorted { $0.number > $1.number }, by: \.owner)
        for index in workloads.indices {
            let own = byOwner[workloads[index].object.metadata.uid, default: []]
            workloads[index].history = own.map { PodTemplate($0.template) }
        }
        return (workloads, sets)
    }

    private func list(_ kind: KubernetesWorkload.Kind) async throws -> [WorkloadObject] {
        // The role may grant access only to Deployments.
        try await list(kind.resource, isOptional: kind == .statefulset || kind == .daemonset)
    }

    private func list<Item: Decodable>(_ resource: String, isOptional: Bool) async throws -> [Item] {
        do {
            return try await api.list(api.path(Self.apps, resource))
        } catch let error as DeploymentError where error.code == .permissionDenied && isOptional {
            return []
        }
    }

    private func workload(named name: String) async throws -> KubernetesWorkload {
        let all: [KubernetesWorkload] = try await workloads().workloads
        guard let workload = all.first(where: { $0.name == name }) else {
            throw DeploymentError.unknown("service", name, among: all.map(\.name).sorted())
        }
        return workload
    }

    private func path(of workload: KubernetesWorkload) throws -> String {
        try api.path(Self.apps, workload.kind.resource, workload.object.metadata.name)
    }

    private func setScale(of workload: KubernetesWorkload, to replicas: Int, ifUnchanged: Bool) async throws {
        let metadata: JSONValue = [
            "name": .string(workload.object.metadata.name), "namespace": .string(api.access.namespace),
            "resourceVersion": .string(ifUnchanged ? workload.object.metadata.resourceVersion : ""),
        ]
        try await api.send(
            .PUT, path(of: workload) + "/scale",
            [
                "apiVersion": "autoscaling/v1", "kind": "Scale", "metadata": metadata,
                "spec": ["replicas": .integer(Int64(replicas))],
            ])
    }

    private func resize(_ service: String, write: (KubernetesWorkload) async throws -> Void) async throws {
        let workload: KubernetesWorkload = try await workload(named: service)
        guard workload.kind != .daemonset else {
            throw DeploymentError(.invalid, "\(service) is a DaemonSet, whose nodes determine its number of instances")
        }
        try await change(workload, write: write)
    }

    /// Calls `write` with the workload, and again after a conflict, which every update of its status can cause.
    private func change(_ workload: KubernetesWorkload, write: (KubernetesWorkload) async throws -> Void) async throws {
        var workload: KubernetesWorkload = workload
        for attempt in 1...Self.maxAttempts {
            do {
                return try await write(workload)
            } catch let error as DeploymentError where error.code == .conflict && attempt < Self.maxAttempts {
                try await Task.sleep(for: .milliseconds(Int.random(in: 10...30) * attempt))
                workload.object = try await api.get(path(of: workload))
            }
        }
    }
}
