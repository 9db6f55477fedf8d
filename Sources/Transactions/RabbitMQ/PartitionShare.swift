import ApusMessaging
import ApusPrimitives

/// Keeps a member at its share of the partitions. By itself, RabbitMQ would give them all to the first member.
///
/// Members count each other as the consumers of an empty queue, and take partitions that have no active consumer. This only
/// spreads the work: the order is kept by the single active consumer of a partition's queue.
///
/// The shares may not cover all partitions, because members on a lost node are counted until it returns, and two members can
/// take the same partition. A partition that stays vacant is therefore adopted beyond the share.
///
/// A member that cannot read a message offers its partition to the others, and takes it back only if it stays vacant.
struct PartitionShare: Sendable {
    private struct State {
        var members: Int = 1
        /// The number of partitions that this member has adopted since the number of members changed.
        var adopted: Int = 0
        var rounds: Int = 0
        /// The number of consecutive scans that have found each partition vacant.
        var vacant: [Int: Int] = [:]
        /// For each partition, the offers since the number of members changed, and the round of the next offer.
        var offers: [Int: (count: Int, next: Int)] = [:]

        func hasOffered(_ partition: Int) -> Bool { rounds < (offers[partition]?.next ?? 0) }
    }

    /// The prefetch of all members. One with a smaller prefetch would requeue some messages behind later ones.
    static let prefetch = 256
    /// Leaves members that are below their share enough time to take a vacant partition first.
    private static let roundsPerScan: Int = 4
    /// Initially one minute. It doubles each time, as an offer pauses the partition and requeues its messages.
    private static let roundsBetweenOffers: Int = 120
    private static let maxDoublings: Int = 8
    /// Gives the other members time to adopt an offered partition, which they do at their second scan.
    private static let scansBeforeTakingBack: Int = 3

    private let consumer: RabbitConsumer
    private let partitions: Int
    private let membership: AMQPChannel
    private let state: Locked<State> = Locked(State())

    /// Joins the group and takes its first partitions, so that a consumer that cannot start fails here.
    init(of consumer: RabbitConsumer, in topic: Topic, on connection: AMQPConnection) async throws {
        (self.consumer, partitions) = (consumer, topic.partitions)
        do {
            membership = try await connection.openChannel { if case .failure(let error) = $0 { consumer.fail(error) } }
            _ = try await membership.consumerCount(at: consumer.group.membersQueue)
            try await membership.consume(consumer.group.membersQueue)
            try await balance()
        } catch {
            throw consumer.fail(error)
        }
    }

    func balance() async throws {
        let members: Int = try await membership.consumerCount(at: consumer.group.membersQueue)
        var now: State = state.withLock { $0 }
        // A queue whose leader does not respond reports no consumers.
        if members > 0, members != now.members { now = State(members: members) }
        now.rounds += 1
        let share: Int = (partitions + now.members - 1) / now.members + now.adopted
        let offered: Set<Int> = consumer.takeUnreadable().filter { now.members > 1 && !now.hasOffered($0) }
        for partition in offered {
            let count: Int = now.offers[partition]?.count ?? 0
            now.offers[partition] = (
                count + 1, now.rounds + (Self.roundsBetweenOffers << min(count, Self.maxDoublings))
            )
        }
        let kept: [Int] = consumer.keep(share, without: offered)
        let scans: Bool = now.rounds % Self.roundsPerScan == 0
        var free: Int = share - kept.count
        var vacant: [Int: Int] = [:]
        // In a random order, members that start together seldom take the same partition.
        for partition in (0..<partitions).shuffled() where (free > 0 || scans) && !kept.contains(partition) {
            guard try await membership.declare(queue: consumer.group.queue(partition), .existing).consumers == 0 else {
                continue
            }
            let needed: Int = now.hasOffered(partition) ? Self.scansBeforeTakingBack : free > 0 ? 0 : 1
            let seen: Int = now.vacant[partition] ?? 0
            guard seen >= needed else {
                vacant[partition] = seen + 1
                continue
            }
            if free > 0 { free -= 1 } else { now.adopted += 1 }
            try await take(partition)
        }
        if scans { now.vacant = vacant }
        state.withLock { $0 = now }
    }

    private func take(_ partition: Int) async throws {
        let claim = Int.random(in: 0 ... .max)
        let channel = try await membership.connection.openChannel { consumer.received($0, by: claim) }
        consumer.own(partition, on: channel, as: claim)
        try await channel.consume(consumer.group.queue(partition), prefetch: Self.prefetch)
    }
}
