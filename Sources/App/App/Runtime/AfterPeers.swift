public import ApusCoordination
public import ServiceLifecycle

/// Starts a service once the components that it calls are registered, or after `timeout`.
///
/// After a long downtime, a saga's step is past its deadline and has one attempt left, which must not fail only because a
/// peer starts a moment later. The sagas and jobs of a component wait like this for each `ComponentContext.peer`.
public struct AfterPeers: Service {
    /// The longest wait, since not all work needs every peer.
    public static let timeout: Duration = .seconds(5)

    private let peers: [String]
    private let directory: ServiceDirectory
    private let work: any Service
    private let time: TimeSource

    /// - Parameter peers: the names of the components.
    public init(peers: [String], directory: ServiceDirectory, work: any Service, time: TimeSource = .continuous) {
        self.peers = peers
        self.directory = directory
        self.work = work
        self.time = time
    }

    public func run() async throws {
        try? await cancelWhenGracefulShutdown {
            try await Deadline.within(Self.timeout, on: time) {
                for await _ in directory.changes() {
                    if peers.allSatisfy({ !directory.instances(of: $0).isEmpty }) { return }
                }
            }
        }
        try await work.run()
    }
}
