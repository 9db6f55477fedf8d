import ApusDeployment

/// A Deployment, StatefulSet, DaemonSet, or ReplicaSet without an owner, as a service.
struct KubernetesWorkload {
    /// The kinds, in order of precedence when several workloads have the same name.
    enum Kind: String, CaseIterable {
        case deployment, statefulset, daemonset, replicaset

        var resource: String { rawValue + "s" }
    }

    static let replicasBeforeStop: String = "apus/replicas-before-stop"

    /// The name of the object, or `kind/name` if a workload of an earlier kind has the same name.
    let name: String
    let kind: Kind
    var object: WorkloadObject
    /// The pod templates that its controller keeps, newest first.
    var history: [PodTemplate] = []

    var replicas: Int { kind == .daemonset ? object.status?.desiredNumberScheduled ?? 0 : object.spec.replicas ?? 1 }

    var replicaRange: ClosedRange<Int> {
        guard kind != .daemonset else { return replicas...replicas }
        let most: Int? = number("apus/most-replicas")
        let least: Int = number("apus/least-replicas") ?? 1
        return min(least, most ?? least)...(most ?? max(least, replicas, ServicePlan.maxReplicas))
    }

    /// The reason why a change of its pod template would not replace all of its pods.
    var restartObstacle: String? {
        let strategy: WorkloadObject.UpdateStrategy? = object.spec.updateStrategy
        if object.spec.paused == true { return "the rollout of \(name) is paused; see `kubectl rollout resume`" }
        if kind == .replicaset { return "\(name) is a ReplicaSet, which has no rollouts; restart its instances" }
        if strategy?.type == "OnDelete" { return "\(name) has the update strategy OnDelete; restart its instances" }
        guard let partition = strategy?.rollingUpdate?.partition, partition > 0 else { return nil }
        return "the rollout of \(name) stops at partition \(partition); restart its instances"
    }

    func number(_ annotation: String) -> Int? {
        object.metadata.annotations?[annotation].flatMap { UInt16($0) }.map(Int.init)
    }

    /// - Parameters:
    ///   - pods: by the UID of their controller.
    ///   - sets: the ReplicaSets, by the UID of their controller.
    func service(pods: [String?: [PodObject]], sets: [String?: [WorkloadObject]]) -> DeployedService {
        let owners: [WorkloadObject] = kind == .deployment ? sets[object.metadata.uid, default: []] : [object]
        let instances: [DeployedInstance] = owners.flatMap { owner in
            let revision: String = owner.revision
            return pods[owner.metadata.uid, default: []].map {
                $0.instance(of: name, revision: earlierRevision(of: $0) ?? revision)
            }
        }
        var service = DeployedService(
            name: name, replicas: replicas, replicaRange: replicaRange, revision: object.revision,
            instances: instances.sorted { $0.name < $1.name })
        service.previousRevision = history.lazy.map(\.revision).first { [current = service.revision] in $0 != current }
        return service
    }

    /// Returns the controller's hash of the pod's template, unless the pod is known to have its owner's current one.
    private func earlierRevision(of pod: PodObject) -> String? {
        guard let hash = pod.metadata.labels?["controller-revision-hash"] else { return nil }
        // Until the controller has seen a change, the status describes the template before it.
        let status: WorkloadObject.Status? =
            object.status?.observedGeneration == object.metadata.generation ? object.status : nil
        let isCurrent: Bool =
            switch kind {
            case .deployment, .replicaset: true
            case .statefulset: status?.updateRevision == hash
            case .daemonset:
                // After a rollback, pods of an earlier generation have the current template too. The status is newer than the
                // list of pods, so it counts only when the rollout is complete.
                pod.metadata.labels?["pod-template-generation"]
                    == object.metadata.annotations?["deprecated.daemonset.template.generation"]
                    || status?.updatedNumberScheduled == replicas && status?.numberReady == replicas
            }
        return isCurrent ? nil : hash.split(separator: "-").last.map(String.init)
    }
}
