import ApusCoordination
import ApusResilience
import ServiceLifecycle

/// Starts the sagas once the services that they call are registered. After a long downtime a step has one attempt left, which must
/// not fail only because its service starts a moment later.
struct AfterPeers: Service {
    static let peers = [ShopPart.cart, .inventory, .payment]
    /// Then the sagas start without them: not every order needs all.
    static let patience = Duration.seconds(5)

    let directory: ServiceDirectory
    let sagas: any Service
    var time = TimeSource.continuous

    func run() async throws {
        try? await cancelWhenGracefulShutdown {
            try await Deadline(after: Self.patience, from: time.now()).run(on: time) {
                for await _ in directory.changes() {
                    let isMissing = Self.peers.contains { directory.instances(of: $0.rawValue).isEmpty }
                    if !isMissing { return }
                }
            }
        }
        try await sagas.run()
    }
}
