import ApusNode
import ApusPrimitives
import ApusRaft
import NIOCore

/// The cluster's ID, initial members and current members, which a running member sends to a member that is starting.
struct ClusterIntroduction: Hashable {
    let clusterID: UInt64
    /// The cluster's initial members. Every member starts its state machine with this list, then applies the log.
    let founders: ClusterMembership
    let members: ClusterMembership

    private static let formatVersion: UInt8 = 1

    func encoded() -> [UInt8] {
        var writer = ByteWriter()
        writer.write(Self.formatVersion)
        writer.write(clusterID)
        founders.encode(to: &writer)
        members.encode(to: &writer)
        return writer.bytes
    }
}

extension ClusterIntroduction {
    /// - Throws: `ByteReader.Malformed`.
    init(decoding bytes: [UInt8]) throws {
        var reader = ByteReader(bytes)
        guard try reader.read(UInt8.self) == Self.formatVersion else {
            throw ByteReader.Malformed(offset: 0, expected: "an introduction of a known version")
        }
        clusterID = try reader.read(UInt64.self)
        founders = try ClusterMembership(from: &reader)
        members = try ClusterMembership(from: &reader)
    }
}

/// Responds with a `ClusterIntroduction` when a starting member asks this member about the cluster.
final class ClusterHost: Sendable {
    private struct Member {
        let node: ReplicatedNode<ControlMachine>
        let observer: MemberObserver
        /// The commit index that was recovered from disk.
        let recovered: LogIndex
    }

    private static let pollInterval = TimeAmount.milliseconds(50)

    private let plan: ClusterPlan
    private let member = Locked<Member?>(nil)

    init(_ plan: ClusterPlan) {
        self.plan = plan
    }

    func attach(_ node: ReplicatedNode<ControlMachine>, _ observer: MemberObserver, recovered: LogIndex) {
        member.withLock { $0 = Member(node: node, observer: observer, recovered: recovered) }
    }

    /// Replies with an encoded `ClusterIntroduction`. If the node is unavailable, the inquiry is left to time out.
    func introduce(_ reply: @escaping @Sendable ([UInt8]) -> Void) {
        guard let member = member.withLock({ $0 }) else { return }
        member.node.readLocally { [self] result in
            guard case .success(let machine) = result else { return }
            // Reply only after this node has replayed its log, so that the member list is current. The asking node uses
            // the list to check whether it is really new, or has run before and lost its data.
            guard member.observer.view.appliedIndex >= member.recovered else {
                member.observer.watches.eventLoop.scheduleTask(in: Self.pollInterval) { self.introduce(reply) }
                return
            }
            reply(
                ClusterIntroduction(
                    clusterID: plan.identity.clusterID, founders: plan.founders, members: machine.cluster
                ).encoded())
        }
    }
}
