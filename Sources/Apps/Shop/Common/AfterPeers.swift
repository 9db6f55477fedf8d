import ApusCoordination
import ApusResilience
import ServiceLifecycle

/// Starts work once the services that it calls are registered. After a long downtime a saga's step has one attempt left, which
/// must not fail only because its service starts a moment later.
struct AfterPeers: Service {
    /// Then the work starts without them: not every order needs all.
    static let patience = Duration.seconds(5)

    let peers: [ShopPart]
    let directory: ServiceDirectory
    let work: any Service
    var time = TimeSource.continuous

    func run() async throws {
        try? await cancelWhenGracefulShutdown {
            try await Deadline.within(Self.patience, on: time) {
                for await _ in directory.changes() {
                    let isMissing = peers.contains { directory.instances(of: $0.rawValue).isEmpty }
                    if !isMissing { return }
                }
            }
        }
        try await work.run()
    }
}
