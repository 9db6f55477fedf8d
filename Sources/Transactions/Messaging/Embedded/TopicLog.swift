import ApusPrimitives
import ApusStorage
import Foundation
import HeapModule
import Metrics

/// A topic on disk. A change first reserves its space, then is recorded, and is written by the next `commit`.
final class TopicLog {
    /// Determines how much spare space a write leaves: a full disk stops publishers first, and retention last.
    enum Purpose: Int {
        case retention = 0
        case consuming = 1
        case publishing = 8
    }

    /// The maximum size of an entry, apart from its message and its ranges.
    static let entryBytes = 512

    let log: SegmentedLog
    let limits: EmbeddedBrokerLimits
    /// The needed segments that were missing at startup. `Installation` allows that only if their loss was accepted.
    let lostSegments: Set<Int>
    private(set) var state: TopicState
    private var pending = ByteWriter()
    private var needsSync = false
    private lazy var published: Counter = BrokerMetrics.published(to: state.topic.name)
    /// Set when a segment may have become obsolete.
    var needsSweep = true
    /// Whether the last `trim` has left more than `maxBytes`.
    var wasFull: Bool = false
    /// How far the `WaitClock`, which due times use, is ahead of the wall clock, which the times of messages use.
    var clockLead = 0

    /// - Parameter topic: the settings to use if the log does not exist yet.
    init(_ topic: Topic, in installation: Installation, prefix: String, limits: EmbeddedBrokerLimits) throws {
        var state = TopicState(topic: topic)
        log = try SegmentedLog(in: installation, prefix: prefix, checkpoint: state.packed) { payload, position in
            if position.byte == 0 {
                state = try TopicState(packed: Array(payload))
            } else {
                try TopicEntry.each(in: payload) { state.apply($0, at: position) }
            }
        }
        (self.state, self.limits) = (state, limits)
        let needed = Set(([state.first] + state.segments + state.scheduled.unordered).map(\.position.segment))
        lostSegments = needed.filter { [log] in !log.has(segment: $0) }
    }

    var end: LogMark { LogMark(offset: state.nextOffset, time: state.lastTime, position: log.end) }

    /// Whether the topic has delayed messages or retries, whose due times depend on the `WaitClock`.
    var hasWaits: Bool { !state.scheduled.isEmpty || state.groups.values.contains { !$0.retries.isEmpty } }

    private var spareBytes: Int { limits.segmentBytes / 64 }

    func reserve(_ bytes: Int = 0, for purpose: Purpose) throws(DiskError) {
        let spare = spareBytes * purpose.rawValue / Purpose.publishing.rawValue
        try log.reserve(pending.bytes.count + Self.entryBytes + bytes + spare, ahead: spare)
    }

    func record(_ entry: TopicEntry, synced: Bool = true) {
        pending.pack(entry)
        state.apply(entry, at: log.end)
        needsSync = needsSync || synced
    }

    func publish(_ messages: [Message], options: PublishOptions, at now: UnixTime) throws -> PublishReceipt {
        try check(messages, options)
        try requireRoom(at: now)
        let extra = options.onlyGroup?.utf8.count ?? 0
        try reserve(messages.reduce(0) { $0 + $1.byteCount + extra }, for: .publishing)
        if let token = options.fencingToken, state.fences[token.lock] != Int(token.number) {
            record(.fenced(lock: token.lock, number: Int(token.number)))
        }
        let first = state.nextOffset
        for var message in messages {
            let due = message.notBefore.take().map { $0.unixTime + clockLead } ?? 0
            let stored = StoredMessage(
                offset: state.nextScheduled, time: due, partition: state.topic.partition(of: message),
                onlyGroup: options.onlyGroup, message: message)
            if due > now { record(.scheduled(stored), synced: false) } else { append(stored, at: now) }
        }
        needsSync = needsSync || options.durability == .synced
        published.increment(by: messages.count)
        return PublishReceipt(durability: options.durability, offset: first < state.nextOffset ? first : nil)
    }

    func append(_ message: StoredMessage, at now: UnixTime) {
        var message = message
        // Times ascend even if the clock does not: retention and replay search by them.
        (message.offset, message.time) = (state.nextOffset, max(now - clockLead, state.lastTime))
        record(.published(message), synced: false)
    }

    /// Writes the recorded entries. After an error, the state is permanently ahead of the disk.
    func commit() throws(DiskError) {
        guard !pending.bytes.isEmpty else { return }
        try log.append(pending.bytes)
        pending.clear(keepingUpTo: 64 << 10)
        if needsSync { try log.sync() }
        needsSync = false
        guard log.bytesSinceCheckpoint >= limits.segmentBytes else { return }
        var next = end
        next.position = SegmentedLog.Position(segment: log.end.segment + 1)
        state.segments.append(next)
        do {
            try log.roll(checkpoint: state.packed, spare: spareBytes)
        } catch {
            guard error.isFull else { throw error }
            state.segments.removeLast()
        }
    }

    /// Visits the next few committed messages from `mark` on, and moves it past those that `visit` took.
    ///
    /// - Returns: false at the end of the log, and when `visit` declined one.
    func read(from mark: inout LogMark, _ visit: (StoredMessage) -> Bool) throws -> Bool {
        var isTaking = true
        let next = try log.read(from: mark.position) { payload, position in
            guard isTaking, position.byte > 0 else { return }
            mark.position = position
            try TopicEntry.each(in: payload) { entry in
                guard isTaking, case .published(let stored) = entry, stored.offset >= mark.offset else { return }
                guard stored.offset == mark.offset else {
                    throw log.damage(at: position, "messages from offset \(mark.offset) on are missing before it")
                }
                (isTaking, mark.time) = (visit(stored), stored.time)
                if isTaking { mark.offset += 1 }
            }
        }
        if isTaking { mark.position = next }
        return isTaking && next != log.end
    }

    private func check(_ messages: [Message], _ options: PublishOptions) throws(MessagingError) {
        if options.durability > .synced { throw MessagingError(.unsupported, "the embedded log is not replicated") }
        if let group = options.onlyGroup, state.groups[group] == nil {
            throw .unknown(group: group, topic: state.topic.name)
        }
        let delayed = messages.count { $0.notBefore != nil }
        if delayed > 0, state.scheduled.count + delayed > limits.maxScheduled {
            throw MessagingError(.full, "the topic has maxScheduled (\(limits.maxScheduled)) delayed messages")
        }
        guard let token = options.fencingToken else { return }
        if let highest = state.fences[token.lock], highest > token.number {
            throw MessagingError(.fenced, "\(token) is stale: the topic '\(state.topic.name)' has seen \(highest)")
        }
        if token.lock.utf8.count > MessageLimits.maxKeyBytes {
            throw MessagingError(.tooLarge, "the lock's name is longer than maxKeyBytes")
        }
        if state.fences[token.lock] == nil, state.fences.count >= limits.maxLocks {
            throw MessagingError(.tooLarge, "the topic has the tokens of maxLocks (\(limits.maxLocks)) locks")
        }
    }
}
