package import ApusCoordination
package import ServiceLifecycle

/// Starts a service once the components that it calls are registered, or after `timeout`.
///
/// After a long downtime, a saga's step is past its deadline and has one attempt left, which must not fail only because a
/// peer starts a moment later. The sagas and jobs of a component wait like this for each `ComponentContext.peer`.
package struct AfterPeers: Service {
    /// The longest wait, since not all work needs every peer.
    package static let timeout: Duration = .seconds(5)

    private let peers: [String]
    private let directory: ServiceDirectory
    private let partition: Partition?
    let work: any Service
    private let time: TimeSource

    /// Wraps a service so that it starts after its peers.
    ///
    /// - Parameters:
    ///   - peers: the names of the components.
    ///   - partition: a partitioned peer counts only if it runs in this partition, under the same owner.
    package init(
        peers: [String], directory: ServiceDirectory, partition: Partition? = nil, work: any Service,
        time: TimeSource = .continuous
    ) {
        self.peers = peers
        self.directory = directory
        self.partition = partition
        self.work = work
        self.time = time
    }

    /// Waits for the peers, the timeout or graceful shutdown, then runs the service and rethrows its error.
    package func run() async throws {
        try? await cancelWhenGracefulShutdown {
            try await Deadline.within(Self.timeout, on: time) {
                for await _ in directory.changes() {
                    if peers.allSatisfy({ directory.instances(of: $0).contains(where: isUsable) }) { return }
                }
            }
        }
        try await work.run()
    }

    private func isUsable(_ instance: ServiceInstance) -> Bool {
        guard let partition, let label = instance.partition else { return true }
        return label.number == partition.number && label.epoch == partition.epoch
    }
}

extension ComponentContext {
    /// Returns a service that starts `work` like a saga, after the components of the earlier calls of `peer`.
    package func afterPeers(_ work: any Service) -> any Service {
        let peers: [String] = parts.requiredPeers.filter { $0 != instance.component }
        guard !peers.isEmpty, environment.routing != nil else { return work }
        return AfterPeers(peers: peers, directory: directory, partition: partition, work: work)
    }
}
