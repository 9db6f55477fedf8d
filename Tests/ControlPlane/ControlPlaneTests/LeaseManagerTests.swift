import ApusKV
import ApusPrimitives
import ApusRaft
import DiskSimulation
import Logging
import NIOCore
import NIOPosix
import TestSupport
import Testing

@testable import ApusControlPlane
@testable import ApusNode

@Suite(.timeLimit(.minutes(2))) struct LeaseManagerTests {
    @Test func `a leader with a stalled disk does not renew a lease that the others have revoked`() async throws {
        let (folder, network, disk) = (try TemporaryDirectory(), InProcessNetwork(), HangingDisk())
        let (log, found) = try DiskLog.open(folder: folder.file("log"), options: RaftLogOptions(), disk: disk.disk)
        let leader = Self.node(1, DiskStorage(log: log, recovered: found.state), network)
        let followers = [2, 3].map { Self.node($0, MemoryStorage(), network) }
        let lease = LeaseID(5)
        try await withThrowingTaskGroup(of: Void.self) { group in
            for node in [leader] + followers { group.addTask { try await node.run() } }
            defer { group.cancelAll() }
            for node in followers { _ = try await node.status }
            // Time stops once the first node campaigns.
            try await eventually {
                leader.tick()
                return try await leader.status.raft.standing.role != .follower
            }
            _ = try await leader.propose(ControlCommand.kv(.grant(lease, ttlSeconds: 1_000), nil).encoded())
            disk.hang()
            defer { disk.goOn() }
            _ = try await followers[0].propose(ControlCommand.kv(.revoke(lease), nil).encoded())

            let reply = Locked<LeaderReply?>(nil)
            leader.askLeader(LeaderRequest.keepAlive(lease).encoded()) { result in
                reply.withLock { $0 = try? LeaderReply(decoding: result.get()) }
            }
            // A response that needed only the confirmation of leadership would be here after these rounds.
            for _ in 0..<3 { _ = try await followers[0].read { _ in 0 } }
            disk.goOn()
            try await eventually { reply.withLock { $0 != nil } }
            #expect(reply.withLock { $0 } == .seconds(0))
        }
        withExtendedLifetime(folder) {}
    }

    private static func node(_ id: UInt64, _ storage: any NodeStorage, _ network: InProcessNetwork) -> ReplicatedNode<
        ControlMachine
    > {
        let (loop, logger) = (MultiThreadedEventLoopGroup.singleton.next(), Logger(label: "test"))
        let machine = ControlMachine(cluster: ClusterMembership([]))
        let hub = WatchHub(
            eventLoop: loop, identity: ClusterIdentity(clusterID: 1, memberID: id),
            settings: ControlPlaneSettings(dataFolder: ""))
        let observer = MemberObserver(
            watches: hub, leases: LeaseManager(notices: machine.leaseNotices, logger: logger), memberID: id)
        var settings = NodeSettings()
        settings.ticks = .byHand
        let node = ReplicatedNode(
            NodeID(id), machine: machine, beginning: .founding((1...3).map { Member(NodeID($0)) }), storage: storage,
            transport: network.transport(), settings: settings, observer: observer, eventLoop: loop, logger: logger)
        observer.attach(node)
        return node
    }
}
