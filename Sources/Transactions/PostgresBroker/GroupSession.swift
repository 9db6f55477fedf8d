import ApusChannels
import ApusMessaging
import ApusPrimitives
import ApusResilience
import ApusSQL
import Logging
import Metrics

/// Statements of a transaction, and what to do with the rows of the last one.
struct BrokerStep {
    let statements: [SQLQuery]
    let apply: ([SQLRow]) throws -> Void
}

/// The members of one group in this process, and the partitions that they share.
final class GroupSession {
    let key: GroupKey
    let dispatcher: Dispatcher
    let metrics: BrokerMetrics.Group
    var topic: Topic
    var members: [Int: Int] = [:]
    /// The members that were interrupted by a failure of the database.
    var interrupted: Set<Int> = []
    /// The partitions that this process owns, indexed by partition.
    private(set) var leases: [OwnedPartition?]
    /// Fires, and is replaced, when a member may be able to take a delivery.
    var changed = Signal<Void>()
    /// The partitions to take over, with the version that was seen, and the value for `OwnedPartition.suspectEnd`.
    private var claims: [Int: (version: Int, suspectEnd: Int)] = [:]

    init(_ group: ConsumerGroup, of topic: Topic) {
        (key, dispatcher, self.topic) = (group.key, Dispatcher(group), topic)
        metrics = BrokerMetrics.Group(topic: group.topic, group: group.name)
        leases = Array(repeating: nil, count: topic.partitions)
    }

    var isFinished: Bool { members.isEmpty && leases.allSatisfy { $0 == nil } }

    /// Whether a heartbeat may have to change an owner although nothing has changed in the tables.
    var needsAssignment: Bool { leases.contains { $0.map { $0.hasUnreadable || $0.shift > 0 } ?? false } }

    /// Returns whether the progress must be saved before a delivery begins.
    ///
    /// That is not so for most first attempts. If the process ends before it has saved one, the message gets one attempt
    /// more, and the next owner saves that first.
    func needsSaving(before delivery: Delivery) -> Bool {
        let (lease, position): (OwnedPartition?, Int) = locate(delivery.tag.message)
        guard let lease, delivery.attempt == 1, dispatcher.group.retry.maxAttempts > 1 else { return true }
        return position < lease.suspectEnd || delivery.message.key.map(lease.hasUnsavedEnd) == true
    }

    /// Records the attempts. The timeouts begin with `restartTimeouts`.
    func take(for member: Int) -> [Delivery] {
        shed()
        let taken: [Delivery] = dispatcher.take(for: member, credit: members[member] ?? 0, at: .max / 2)
        for delivery in taken { record(delivery, due: 0) }
        return taken
    }

    func settle(_ tags: [Delivery.Tag], _ verdict: Verdict, by member: Int, at now: UnixTime) {
        if verdict == .ack {
            let finished: [Int] = dispatcher.acknowledge(tags, by: member)
            metrics.acknowledged.increment(by: finished.count)
            for (lease, position) in finished.map(locate) { lease?.finish(position) }
        } else {
            for tag in tags {
                guard let (delivery, due) = dispatcher.fail(tag, verdict, by: member, at: now) else { continue }
                record(delivery, due: due)
                if verdict.postponement == .unreadable { leases[delivery.partition]?.hasUnreadable = true }
            }
        }
        if dispatcher.readyCount > 0 { exchange(&changed, with: Signal()).send() }
    }

    private func locate(_ number: Int) -> (lease: OwnedPartition?, position: Int) {
        (leases[number % MessageLimits.maxPartitions], number / MessageLimits.maxPartitions)
    }

    private func record(_ delivery: Delivery, due: UnixTime) {
        let (lease, position) = locate(delivery.tag.message)
        lease?.progress.retries[position] = GroupProgress.Retry(attempts: delivery.attempt, due: due)
        lease?.isDirty = true
    }

    /// Passes dead letters to their partitions, and discards the undelivered messages of draining partitions.
    private func shed() {
        while !dispatcher.deadLetters.isEmpty {
            for letter in exchange(&dispatcher.deadLetters, with: []) {
                let (lease, position) = locate(letter.tag.message)
                lease?.deadLetters.append(letter.message)
                lease?.finish(position)
                dispatcher.remove(letter.tag.message)
            }
        }
        guard leases.contains(where: { $0?.isDraining == true }) else { return }
        dispatcher.discard(keepingHeld: true) { leases[$0.partition]?.isDraining == true }
    }

    private func drop(_ partition: Int) {
        leases[partition] = nil
        dispatcher.discard(keepingHeld: false) { $0.partition == partition }
    }

    /// Returns the steps that claim, save and release partitions, and sets `announces` if one is released.
    func writes(in tables: BrokerTables, announces: inout Bool, logger: Logger) -> [BrokerStep] {
        for lease in leases where members.isEmpty { lease?.isDraining = true }
        shed()
        return leases.indices.compactMap { partition -> BrokerStep? in
            guard let lease = leases[partition] else { return claim(partition, in: tables) }
            let releases: Bool = lease.isDraining && !dispatcher.holdsAny(inPartition: partition)
            guard lease.needsSaving || releases else { return nil }
            let (letters, group): ([Message], ConsumerGroup) = (lease.deadLetters, dispatcher.group)
            announces = announces || releases || !letters.isEmpty
            let statements: [SQLQuery] = lease.save(
                in: tables, deadLetterTopic: group.deadLetters?.key.topic, releases: releases)
            return BrokerStep(statements: statements) { [self] rows in
                if rows.isEmpty || releases { drop(partition) }
                for letter in letters where !rows.isEmpty { logger.log(letter, deadIn: group) }
                lease.deadLetters.removeFirst(letters.count)
                lease.confirmSave()
            }
        }
    }

    private func claim(_ partition: Int, in tables: BrokerTables) -> BrokerStep? {
        guard let (version, suspectEnd) = claims.removeValue(forKey: partition), !members.isEmpty else { return nil }
        let update: SQLQuery = """
            UPDATE apus_broker_progress SET version = version + 1, owner = \(tables.process) WHERE topic = \(key.topic)
                AND group_name = \(key.name) AND partition = \(partition) AND version = \(version) RETURNING *
            """
        return BrokerStep(statements: [update]) { [self] rows in
            let window: Int = min(4 << 20, (32 << 20) / leases.count)
            leases[partition] = try rows.first.map { try OwnedPartition($0, of: key, window: window) }
            leases[partition]?.suspectEnd = suspectEnd
        }
    }

    /// Returns the position from which a partition is to be read now, if any.
    func start(of partition: Int) -> Int? {
        guard let lease = leases[partition], !lease.isDraining, lease.room > 0,
            dispatcher.readyCount < members.values.reduce(0, +) || lease.mayHaveExpired
        else { return nil }
        let start: Int = lease.start
        return exchange(&lease.isStale, with: false) || start < lease.head ? start : nil
    }

    /// Applies the rows that `fetch` has returned for a partition.
    func load(_ rows: [SQLRow], of partition: Int, from start: Int?, as process: String, at now: UnixTime) throws {
        guard let lease = leases[partition] else { return }
        guard try rows[0].decode("owner", as: String?.self) == process,
            try rows[0].decode("version", as: Int.self) == lease.version
        else { return drop(partition) }
        lease.head = try rows[0].decode("head")
        guard let start else { return }
        let expiry: UnixTime = topic.maxAge.map { now - $0.wholeMilliseconds } ?? 0
        try lease.load(rows.compactMap(LogChunk.init), from: start, expiry: expiry, into: dispatcher)
    }

    /// Loads a row that this process has just appended, and returns false if the partition has to be read instead.
    func load(appended chunk: LogChunk) throws -> Bool {
        guard let lease = leases[chunk.partition] else { return true }
        let start: Int = chunk.positions.lowerBound
        guard !lease.isDraining, lease.room > 0, lease.start == start else { return false }
        lease.head = max(lease.head, chunk.end)
        try lease.load([chunk], from: start, expiry: 0, into: dispatcher)
        return true
    }

    /// Decides whether to claim or release a partition. All processes compute the same owner from the same members.
    ///
    /// - Parameter processes: the group's live processes, sorted.
    func assign(_ partition: Int, _ row: SQLRow, among processes: [String], as process: String, maySteal: Bool) throws {
        let shift: Int = try leases[partition]?.shift ?? row.decode("shift")
        let place: Int = Int(CRC32C.checksum(Array(key.text.utf8))) + partition + shift
        let isMine: Bool = !processes.isEmpty && processes[place % processes.count] == process
        guard let lease = leases[partition] else {
            let owner: String? = try row.decode("owner")
            let isFree: Bool = owner.map { maySteal && !processes.contains($0) } ?? true
            if owner == process || isMine && isFree {
                claims[partition] = try (row.decode("version"), owner == nil ? 0 : row.decode("head"))
            }
            return
        }
        guard !lease.isDraining else { return }
        let age: Duration = .now - lease.claimed
        if !isMine {
            lease.isDraining = true
        } else if lease.hasUnreadable, processes.count > 1, age >= .seconds(1) {
            // The next process may run a version that can read the message.
            (lease.shift, lease.isDraining) = (shift + 1, true)
        } else if !lease.hasUnreadable, shift > 0, age >= .seconds(60) {
            (lease.shift, lease.isDirty) = (0, true)
        }
    }
}
