import ApusChannels
import ApusEtcdAPI
import ApusGRPC
import ApusNode
import NIOCore
import ServiceLifecycle

/// Runs periodic maintenance on the node's event loop: lease expiry and watch progress notifications. On shutdown, it
/// ends the clients' streams so that they do not delay it.
struct Upkeep: Service {
    let member: LocalMember
    let watches: WatchHub
    let leases: LeaseKeeper
    let health: GRPCHealth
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
