public import ApusMessaging
public import ApusPostgres
import ApusPrimitives
import ApusResilience
import ApusSQL
public import Logging
import Metrics
public import ServiceLifecycle

/// A broker in the tables `apus_broker_…` of a PostgreSQL schema, which any number of processes share.
///
/// The processes of a group divide its partitions. A group gets the messages that are published after it was declared, and
/// publishing to a topic without a group is `notFound`. Only retention and the gauges need `run()`.
public final class PostgresBroker: MessageBroker, Service {
    let tables: BrokerTables
    let logger: Logger
    let known: Locked<[String: [PartitionStatus]]> = Locked([:])
    private let loop: ConsumerLoop
    private let window = PublishWindow(maxPendingBytes: 8 << 20)

    /// Creates the tables unless they exist. The caller closes the database after the consumers have ended.
    ///
    /// - Throws: `SQLError`.
    public convenience init(_ database: PostgresDatabase, logger: Logger) async throws {
        try await self.init(database, consumingOn: database, logger: logger)
    }

    /// - Parameter reserved: the same schema, for the consumers' transactions, which also renew the lease on their partitions.
    package init(_ database: PostgresDatabase, consumingOn reserved: PostgresDatabase, logger: Logger) async throws {
        (tables, self.logger) = (try await BrokerTables(database), logger)
        var consumed: BrokerTables = tables
        consumed.database = reserved
        loop = ConsumerLoop(consumed, logger: logger)
    }

    package var address: PostgresAddress { tables.database.address }

    /// Applies the retention and samples the gauges every five seconds, or fifteen while nothing changes, until graceful shutdown.
    public func run() async throws {
        let retention = Retention(broker: self)
        await cancelWhenGracefulShutdown { await TopicStatus.meter { try await retention.apply() } }
    }

    public func declare(_ topic: Topic) async throws {
        try topic.validate()
        guard try await partitionStatuses(of: topic.name).first?.topic != topic else { return }
        try await tables.run(tables.declare(topic), writes: true)
        try await topic.checkPartitions(against: partitions(of: topic.name)[0].topic)
    }

    public func declare(_ group: ConsumerGroup) async throws {
        try group.validate()
        guard try await !partitions(of: group.topic).contains(where: { $0.group == group }) else { return }
        let dead: [SQLQuery] =
            (group.deadLetterTopic.map(tables.declare) ?? []) + (group.deadLetters.map(tables.declare) ?? [])
        try await tables.run(tables.declare(group) + dead, writes: true)
    }

    @discardableResult
    public func publish(_ messages: [Message], to topic: String, options: PublishOptions) async throws -> PublishReceipt
    {
        do {
            return try await messages.tracingPublish(to: topic) { try await send($0, to: topic, options) }
        } catch let error as MessagingError {
            BrokerMetrics.rejected(error.code).increment(by: messages.count)
            throw error
        }
    }

    private func send(_ messages: [Message], to name: String, _ options: PublishOptions) async throws -> PublishReceipt
    {
        guard options.durability <= .synced, options.fencingToken == nil else {
            throw MessagingError(
                .unsupported, "PostgreSQL has neither quorums nor fencing tokens; fence an outbox instead")
        }
        let leave: @Sendable () -> Void = try await window.enter(bytes: MessageLimits.check(messages), options.whenBusy)
        defer { leave() }
        let topic: Topic = try await destination(name, only: options.onlyGroup)
        guard !messages.isEmpty else { return PublishReceipt(durability: .synced) }
        let stored: String = name.normalizedName
        let subject: String? = messages.contains { $0.notBefore != nil } ? nil : stored
        let inserts: [SQLQuery] = tables.insert(messages, into: topic, only: options.onlyGroup?.normalizedName)
        let results: [[SQLRow]] = try await tables.run(
            [tables.lock(stored)] + inserts + [tables.notify(of: subject)], writes: true)
        guard !results.contains(where: \.isEmpty) else { throw MessagingError.unknown(topic: name) }
        BrokerMetrics.published(to: name).increment(by: messages.count)
        await loop.notice(subject ?? "")
        return PublishReceipt(durability: .synced)
    }

    /// Publishes messages and deletes them from their outbox in one transaction. Returns false if it has done neither.
    ///
    /// - Throws: as `publish`.
    package func take(_ transfer: OutboxTransfer) async throws -> Bool {
        try MessageLimits.check(transfer.messages)
        let topic: Topic = try await destination(transfer.topic, only: nil)
        var chunks: [LogChunk] = []
        _ = try await transfer.messages.tracingPublish(to: topic.name) { messages in
            let parts: [BrokerTables.Part] = BrokerTables.parts(of: messages, in: topic)
            let statements: [SQLQuery] = tables.take(
                transfer, as: parts, into: topic, notifies: !loop.isAlone.withLock { $0 })
            let results: [[SQLRow]] = try await tables.run(statements, writes: true)
            guard try results[1][0].decode("is_unchanged", as: Bool?.self) == true else {
                known.withLock { $0[transfer.topic] = nil }
                throw MessagingError.unknown(topic: transfer.topic)
            }
            chunks = try zip(parts, results.suffix(parts.count).joined()).map { part, row in
                try LogChunk(part.messages, partition: part.partition, end: row.decode(at: 0), time: row.decode(at: 1))
            }
            return PublishReceipt(durability: .synced)
        }
        guard !chunks.isEmpty else { return false }
        BrokerMetrics.published(to: topic.name).increment(by: transfer.messages.count)
        await loop.notice(appended: chunks, to: topic.name.normalizedName)
        return true
    }

    /// Returns a topic that accepts messages. Groups are never deleted, so it is cached unless it has `maxBytes`.
    private func destination(_ name: String, only group: String?) async throws -> Topic {
        func receives(_ status: PartitionStatus) -> Bool { status.group.map { $0.name == group ?? $0.name } ?? false }
        let cached: Topic? = known.withLock { $0[name] }?.first(where: receives)?.topic
        if let cached, cached.maxBytes == nil { return cached }
        let statuses: [PartitionStatus] = try await partitions(of: name)
        guard let topic = statuses.first(where: receives)?.topic else {
            throw group.map { MessagingError.unknown(group: $0, topic: name) }
                ?? MessagingError(.notFound, "the topic '\(name)' has no group; declare one first")
        }
        guard statuses.bytes < topic.maxBytes ?? .max else {
            throw MessagingError(.full, "the unfinished messages of the topic '\(name)' have reached its maxBytes")
        }
        return topic
    }

    public func withConsumer<Value: Sendable>(
        of group: ConsumerGroup, credit: Int, _ body: (any MessageConsumer) async throws -> Value
    ) async throws -> Value {
        try MessageLimits.check(credit: credit)
        return try await withMember(of: group, credit: credit, body)
    }

    func withMember<Value: Sendable>(
        of group: ConsumerGroup, credit: Int, _ body: (any MessageConsumer) async throws -> Value
    ) async throws -> Value {
        let declared: PartitionStatus = try await partitions(of: group)[0]
        let member: Int = await loop.join(declared.group ?? group, of: declared.topic, credit: credit)
        let result: Result<Value, any Error>
        do {
            try await loop.saved()
            result = .success(try await body(Consumer(loop: loop, member: member)))
        } catch {
            result = .failure(error)
        }
        // The handover must survive a cancellation. If it fails, the lease expires.
        await Task.detached { [loop] in
            _ = try? await Deadline.within(.seconds(5)) { try await loop.leave(member) }
        }.value
        return try result.get()
    }

    private struct Consumer: SequenceConsumer {
        let loop: ConsumerLoop
        let member: Int

        func takeSequences() async throws { try await loop.takeSequences(for: member) }
        func receive() async throws -> [Delivery] { try await loop.receive(for: member) }
        func settle(_ tags: [Delivery.Tag], _ verdict: Verdict) async throws {
            try await loop.settle(tags, verdict, by: member)
        }
    }
}
