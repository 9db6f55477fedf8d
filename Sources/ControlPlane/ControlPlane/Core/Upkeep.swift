import ApusChannels
import ApusEtcdAPI
import ApusGRPC
import ApusKV
import ApusNode
import NIOCore
import ServiceLifecycle

/// What a member does regularly on its node's event loop: leases end, watchers hear how far they are. Ends the streams of
/// clients when the member stops, so that nobody waits for them.
struct Upkeep: Service {
    let member: LocalMember
    let watches: WatchHub
    let leases: LeaseKeeper
    let health: GRPCHealth
    /// Sent when the member stops.
    let stopping: Signal<Void>

    func run() async throws {
        let loop = watches.eventLoop
        let leaseTask = loop.scheduleRepeatedTask(
            initialDelay: TimeAmount(LeaseKeeper.tick), delay: TimeAmount(LeaseKeeper.tick)
        ) { _ in leases.tellTime() }
        let progress = TimeAmount(watches.progressTick)
        let progressTask = loop.scheduleRepeatedTask(initialDelay: progress, delay: progress) { _ in
            member.node.readLocally { machine in
                if case .success(let machine) = machine { watches.tellProgress(machine.store) }
            }
        }
        try? await gracefulShutdown()
        leaseTask.cancel()
        progressTask.cancel()
        stopping.send()
        health.beginDraining()
        loop.execute { watches.stop(.stopped) }
    }
}
