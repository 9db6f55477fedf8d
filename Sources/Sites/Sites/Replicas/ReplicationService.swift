import ApusConsistency
import ApusPrimitives
import ApusResilience
import ApusRuntime
import Logging
import ServiceLifecycle

/// Does the work of `CRDTStore.run()` for a replica, but fetches nothing while the sites are idle.
struct ReplicationService: Service {
    private static let collectionInterval: Duration = .seconds(60)
    /// A call to a site that does not respond to probes fails without traffic, so a long backoff would save nothing.
    private static let maxBackoff: Duration = .seconds(1)

    let site: LocalSite
    let interval: Duration
    let logger: Logger
    let fetch: @Sendable (CRDTPeer) async throws -> Void
    /// Returns whether there may be more to collect.
    let collect: @Sendable () async throws -> Bool

    func run() async throws {
        await cancelWhenGracefulShutdown {
            await withDiscardingTaskGroup { group in
                for peer in site.network.peers() { group.addTask { await follow(peer) } }
                let task = PeriodicTask("collecting garbage", logger: logger) { _ in Self.collectionInterval }
                await task.run { while try await collect() {} }
            }
        }
    }

    private func follow(_ peer: CRDTPeer) async {
        let gate: SiteActivity.Gate = site.activity.makeGate()
        let backoff: Backoff = Backoff(from: interval, to: max(interval, Self.maxBackoff))
        let task = PeriodicTask("fetching from \(peer.name)", logger: logger) {
            backoff.delay(afterFailures: $0 + 1, jitter: 0.75...1)
        }
        await task.run { try await gate.run { try await fetch(peer) } }
    }
}
