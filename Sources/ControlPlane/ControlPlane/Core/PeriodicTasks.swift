import ApusChannels
import ApusEtcdAPI
import ApusGRPC
import ApusNode
import NIOCore
import ServiceLifecycle

/// Runs periodic maintenance on the node's event loop: lease expiry and watch progress notifications. On shutdown, it
/// ends the clients' watch and keep-alive streams, which would otherwise keep the server from stopping.
struct PeriodicTasks: Service {
    let member: LocalMember
    let watches: WatchHub
    let leases: LeaseManager
    let health: GRPCHealth
    let stopping: Signal<Void>

    func run() async throws {
        let loop = watches.eventLoop
        let leaseTask = loop.scheduleRepeatedTask(
            initialDelay: TimeAmount(LeaseManager.tick), delay: TimeAmount(LeaseManager.tick)
        ) { _ in leases.revokeExpired() }
        let progress = TimeAmount(watches.progressTick)
        let progressTask = loop.scheduleRepeatedTask(initialDelay: progress, delay: progress) { _ in
            member.node.readLocally { machine in
                if case .success(let machine) = machine { watches.notifyProgress(machine.store) }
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
