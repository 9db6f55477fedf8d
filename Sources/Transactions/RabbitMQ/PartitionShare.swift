import ApusMessaging
import ApusPrimitives

/// Keeps a member at its share of the partitions; by itself, RabbitMQ would give all to the first.
///
/// Members count each other on one queue, and own a partition as the exclusive consumer of another. That only spreads the
/// work: what keeps the order is that a partition's queue has a single active consumer.
struct PartitionShare: Sendable {
    /// The same for everybody: one who took only a part of the returned messages would return it behind the rest.
    static let prefetch = 256

    private let consumer: RabbitConsumer
    private let partitions: Int
    private let membership: AMQPChannel

    init(of consumer: RabbitConsumer, in topic: Topic, on connection: AMQPConnection) async throws {
        (self.consumer, partitions) = (consumer, topic.partitions)
        membership = try await connection.openChannel { if case .failure(let error) = $0 { consumer.fail(error) } }
        _ = try await membership.presence(at: consumer.group.membersQueue)
        try await membership.consume(consumer.group.membersQueue)
    }

    func balance() async throws {
        let members = max(1, try await membership.presence(at: consumer.group.membersQueue))
        let share = (partitions + members - 1) / members
        var owned = consumer.keep(share)
        for partition in 0..<partitions where owned < share {
            if try await take(partition) { owned += 1 }
        }
    }

    private func take(_ partition: Int) async throws -> Bool {
        let queue = consumer.group.queue(partition)
        guard try await membership.presence(at: queue + ":owner") == 0 else { return false }
        let claim = Int.random(in: 0 ... .max)
        let channel = try await membership.connection.openChannel { consumer.received($0, by: claim) }
        do {
            try await channel.consume(queue + ":owner", isExclusive: true)
        } catch let error as MessagingError where error.message.contains("exclusive") {
            return false
        }
        consumer.own(partition, on: channel, as: claim)
        try await channel.consume(queue, prefetch: Self.prefetch)
        return true
    }
}
