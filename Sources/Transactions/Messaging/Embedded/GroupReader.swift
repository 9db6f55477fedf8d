import ApusStorage
import Metrics

/// Feeds a group's `Dispatcher` from the log, and records what its members do.
final class GroupReader {
    /// The maximum number of bytes that one message adds to a log entry of attempts or acks.
    private static let rangeBytes = 20
    /// The maximum number of reads in one `prepare`, so that passing a parked key's backlog does not hold up publishers.
    static let maxReadsPerCall: Int = 8

    let topic: TopicLog
    let name: String
    let dispatcher: Dispatcher
    var members = 0
    private(set) var cursor: GroupCursor = GroupCursor(at: LogMark(), windowBytes: 0)
    /// The number of reads of the log so far.
    private(set) var reads: Int = 0
    /// Whether the last `prepare` has stopped at `maxReadsPerCall`, so that another may find more messages.
    private(set) var isInterrupted: Bool = false
    /// The messages for other groups that the cursor has passed, and that are not yet recorded as finished.
    private var foreign: [Int] = []
    private lazy var metrics: BrokerMetrics.Group = BrokerMetrics.Group(topic: topic.state.topic.name, group: name)

    init(_ group: ConsumerGroup, topic: TopicLog) {
        (self.topic, name, dispatcher) = (topic, group.name, Dispatcher(group))
        reset()
    }

    private var progress: GroupProgress { topic.state.groups[name] ?? GroupProgress(group: dispatcher.group) }

    func reset() {
        dispatcher.discard(keepingHeld: false) { _ in true }
        let start = topic.state.lag(of: name) == 0 ? topic.end : topic.state.first
        cursor = GroupCursor(at: start, windowBytes: topic.limits.readAheadBytes)
        foreign = []
    }

    /// Reads ahead and reserves space for `take`. Everything published must be committed.
    ///
    /// - Returns: whether a message is ready for delivery.
    func prepare(for member: Int, credit: Int) throws -> Bool {
        let wanted = credit - dispatcher.held(by: member)
        isInterrupted = false
        do {
            try readAhead(wanted: wanted)
        } catch {
            // Messages before a damaged part of the log are delivered before the error is thrown.
            guard dispatcher.readyCount > 0 else { throw error }
        }
        guard wanted > 0, dispatcher.readyCount > 0 else { return false }
        try topic.reserve(min(wanted, dispatcher.readyCount) * retryBytes, for: .consuming)
        return true
    }

    /// Takes deliveries and records their attempts first, so that an attempt counts even if it crashes the process.
    func take(for member: Int, credit: Int, at now: UnixTime) -> [Delivery] {
        let deliveries = dispatcher.take(for: member, credit: credit, at: now)
        var firsts: [Int] = []
        let hasRetries: Bool = topic.state.groups[name]?.retries.isEmpty == false
        for index in deliveries.indices {
            // After a postponement, the log has an entry with 0 attempts, which the first attempt must replace.
            let hasEntry: Bool = hasRetries && topic.state.groups[name]?.retries[deliveries[index].tag.message] != nil
            if deliveries[index].attempt == 1, !hasEntry {
                firsts.append(deliveries[index].tag.message)
            } else {
                recordAttempt(deliveries[index], due: 0)
            }
        }
        if !firsts.isEmpty { topic.record(.firstAttempts(group: name, OffsetSet(firsts)), synced: false) }
        metrics.delivered.increment(by: deliveries.count)
        metrics.redelivered.increment(by: deliveries.count - firsts.count)
        return deliveries
    }

    func settle(_ tags: [Delivery.Tag], _ verdict: Verdict, by member: Int, at now: UnixTime) throws {
        try verdict.validate()
        try topic.reserve(min(tags.count, dispatcher.held(by: member)) * retryBytes, for: .consuming)
        guard verdict == .ack else {
            for tag in tags {
                if let (delivery, due) = dispatcher.fail(tag, verdict, by: member, at: now) {
                    recordAttempt(delivery, due: due)
                }
            }
            return
        }
        let finished = dispatcher.acknowledge(tags, by: member)
        for offset in finished { cursor.finish(offset) }
        metrics.acknowledged.increment(by: finished.count)
        if !finished.isEmpty { topic.record(.finished(group: name, OffsetSet(finished))) }
    }

    /// Appends the dead letters to `target`, which must be committed before this topic is.
    func moveDeadLetters(to target: TopicLog, at now: UnixTime) throws -> [Delivery] {
        let letters = dispatcher.deadLetters
        try topic.reserve(letters.count * Self.rangeBytes, for: .consuming)
        _ = try target.publish(letters.map(\.message), options: PublishOptions(), at: now)
        topic.record(.finished(group: name, OffsetSet(letters.map(\.tag.message))))
        dispatcher.deadLetters = []
        for letter in letters {
            dispatcher.remove(letter.tag.message)
            cursor.finish(letter.tag.message)
        }
        return letters
    }

    func seek(to start: ReplayStart) throws {
        let offset = try topic.offset(of: start)
        try topic.reserve(for: .consuming)
        topic.record(.sought(group: name, offset: offset))
        reset()
    }

    func peek(limit: Int, from offset: Int = 0) throws -> [Delivery] {
        let progress = progress
        var (mark, found, bytes, hasMore) = (topic.state.mark(of: offset), [Delivery](), 0, true)
        while hasMore {
            skipFinished(&mark)
            hasMore = try topic.read(from: &mark) { stored in
                guard stored.isFor(name), !progress.finished.contains(stored.offset) else { return true }
                bytes += stored.message.byteCount
                guard bytes <= MessageLimits.maxBatchBytes else { return false }
                found.append(stored.delivery(attempts: progress.retry(of: stored.offset).attempts))
                return found.count < limit
            }
        }
        return found
    }

    private var retryBytes: Int { 2 * Self.rangeBytes + name.utf8.count }

    private func recordAttempt(_ delivery: Delivery, due: UnixTime) {
        let retry = GroupProgress.Retry(attempts: delivery.attempt, due: due)
        topic.record(.laterAttempt(group: name, offset: delivery.tag.message, retry), synced: due > 0)
    }

    /// Moves the mark past finished messages, and past segments that retention has removed.
    private func skipFinished(_ mark: inout LogMark) {
        let start = topic.state.mark(of: progress.finished.firstMissing(from: mark.offset))
        if start.position.segment > mark.position.segment { mark = start } else { mark.offset = start.offset }
    }

    /// Reads the next few messages, and gives the dispatcher those that the cursor loads.
    private func read(_ next: GroupCursor.Pass) throws {
        var pass: GroupCursor.Pass = next
        var mark: LogMark = pass.start
        skipFinished(&mark)
        let position: SegmentedLog.Position = mark.position
        reads += 1
        // The cursor moves even if the read fails halfway: nothing may be admitted twice.
        defer { cursor.end(pass, at: mark) }
        let hasMore: Bool = try topic.read(from: &mark) { [progress] stored in
            guard !progress.finished.contains(stored.offset) else { return true }
            if !stored.isFor(name) {
                foreign.append(stored.offset)
            } else if cursor.load(stored, readFrom: position, in: &pass) {
                let retry: GroupProgress.Retry = progress.retry(of: stored.offset)
                dispatcher.admit(stored.delivery(attempts: retry.attempts), due: retry.due)
            }
            return true
        }
        if !hasMore, mark.offset < topic.state.nextOffset {
            throw topic.log.damage(at: mark.position, "messages from offset \(mark.offset) on are missing before it")
        }
    }

    /// Reads until `wanted` messages are ready, nothing more can be loaded, or the reads of one call are used up.
    private func readAhead(wanted: Int) throws {
        let limit: Int = reads + Self.maxReadsPerCall
        try finishForeign()
        while dispatcher.readyCount < wanted, let pass = cursor.nextPass(before: topic.state.nextOffset) {
            isInterrupted = reads == limit
            if isInterrupted { return }
            try read(pass)
            try finishForeign()
        }
    }

    private func finishForeign() throws {
        guard !foreign.isEmpty else { return }
        try topic.reserve(foreign.count * Self.rangeBytes, for: .consuming)
        topic.record(.finished(group: name, OffsetSet(foreign)), synced: false)
        foreign = []
    }
}
