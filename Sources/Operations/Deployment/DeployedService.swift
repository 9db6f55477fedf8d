/// A service as its `Deployment` sees it.
public struct DeployedService: Hashable, Codable, Sendable {
    public var name: String
    /// How many instances it should have; 0 when it is stopped.
    public var replicas: Int
    /// The range that `scale` accepts.
    public var replicaRange: ClosedRange<Int>
    /// The revision of newly started instances. It is opaque, and only useful for equality checks.
    public var revision: String
    /// The most recent earlier revision that a rollback can restore, or nil if there is none.
    public var previousRevision: String?
    public var instances: [DeployedInstance]

    package init(
        name: String, replicas: Int, replicaRange: ClosedRange<Int>, revision: String, instances: [DeployedInstance]
    ) {
        (self.name, self.replicas, self.replicaRange) = (name, replicas, replicaRange)
        (self.revision, self.instances) = (revision, instances)
    }

    /// Whether it has exactly `replicas` instances, all ready and at its current revision.
    public var isSettled: Bool {
        instances.count == replicas && instances.allSatisfy { $0.state == .ready && $0.revision == revision }
    }

    package static func check(_ replicas: Int, in range: ClosedRange<Int>, of name: String) throws(DeploymentError) {
        guard !range.contains(replicas) else { return }
        let allowed = range.count == 1 ? "exactly \(range.lowerBound)" : "\(range.lowerBound) to \(range.upperBound)"
        throw DeploymentError(.outOfRange, "\(name) can have \(allowed) instances, not \(replicas)")
    }
}
