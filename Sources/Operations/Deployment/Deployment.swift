/// Lists, starts, stops, scales and restarts the instances of services.
///
/// Its engines are `LocalSupervisor`, which another process reaches with `SupervisorClient`, and `KubernetesDeployment`.
/// A change returns when the engine has accepted it, not when it is complete: watch `services()`, or call `settled(_:within:)`.
/// Every method throws `DeploymentError` or `CancellationError`.
public protocol Deployment: Sendable {
    /// Returns all services with their instances, both sorted by name.
    func services() async throws -> [DeployedService]

    /// Sets how many instances a service has; a service that was stopped starts.
    ///
    /// - Throws: `.outOfRange` if `replicas` is not in its `replicaRange`.
    func scale(_ service: String, to replicas: Int) async throws

    /// Stops all instances of a service, regardless of its `replicaRange`. Does nothing if it has none.
    func stop(_ service: String) async throws

    /// Starts a stopped service with as many instances as it had before `stop`, and at least one.
    func start(_ service: String) async throws

    /// Starts a rolling update to a new revision. Each instance is stopped only when the others are ready.
    func restart(service: String) async throws

    /// Replaces one instance, even one that hangs or is paused. The replacement may have another name.
    ///
    /// - Parameter force: kills it immediately, and ignores Kubernetes' disruption budgets. Otherwise it first gets
    ///   SIGTERM and its grace period.
    /// - Throws: `.refused` if a disruption budget forbids it.
    func restart(instance: String, force: Bool) async throws

    /// Returns a service to an earlier revision, with a rolling update. Without effect if it has that revision already.
    ///
    /// - Parameters:
    ///   - current: the revision that the service must still have, so that a later deploy is not overwritten.
    ///   - revision: usually its `previousRevision`.
    /// - Throws: `.conflict` if the service has another revision than `current`; `.notFound` if `revision` is not kept.
    func rollBack(_ service: String, from current: String, to revision: String) async throws
}

extension Deployment {
    /// Throws `.notFound`, for an engine that keeps no earlier revisions.
    public func rollBack(_ service: String, from current: String, to revision: String) async throws {
        throw DeploymentError.unknown("revision", revision, among: [])
    }

    /// - Throws: `.notFound`, or the errors of `services()`.
    public func service(_ name: String) async throws -> DeployedService {
        let all = try await services()
        guard let service = all.first(where: { $0.name == name }) else {
            throw DeploymentError.unknown("service", name, among: all.map(\.name))
        }
        return service
    }

    /// Waits until the service `isSettled`.
    ///
    /// - Throws: `.timedOut`, or the errors of `service(_:)`.
    @discardableResult
    public func settled(_ name: String, within limit: Duration) async throws -> DeployedService {
        let end = ContinuousClock.now + limit
        while true {
            let service = try await service(name)
            if service.isSettled { return service }
            guard ContinuousClock.now < end else {
                let states = service.instances.map { "\($0.name) is \($0.state)" }.joined(separator: ", ")
                throw DeploymentError(
                    .timedOut,
                    "\(name) has not settled at \(service.replicas) instances after \(limit.text)"
                        + (states.isEmpty ? "" : ": \(states)"))
            }
            try await Task.sleep(for: .milliseconds(100))
        }
    }
}
