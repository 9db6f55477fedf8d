import ApusMessaging
import ApusSQL

/// A partition that this process owns for a group: its progress, and what is read ahead.
final class OwnedPartition {
    /// The minimum number of bytes that a message counts for, which bounds the number of open messages.
    private static let minWeight: Int = 1 << 10

    let group: GroupKey
    let partition: Int
    let claimed: ContinuousClock.Instant = .now
    /// The version of the row that was last confirmed.
    var version: Int
    /// The number of processes by which the partition is moved from its usual owner.
    var shift: Int
    var progress: PartitionProgress
    var head: Int = 0
    /// Whether the head may have moved.
    var isStale: Bool = true
    var isDirty: Bool = false
    /// Whether the partition delivers nothing more, and is released once its deliveries are settled.
    var isDraining: Bool = false
    var hasUnreadable: Bool = false
    /// Whether the next messages may be older than the topic's `maxAge`.
    var mayHaveExpired: Bool = true
    /// Dead letters that `progress` already counts as finished. They are stored in the same transaction.
    var deadLetters: [Message] = []
    /// An owner that has not released the partition may have made unsaved attempts of the messages before this position.
    var suspectEnd: Int = 0
    /// The keys of the messages that were finished since the last write began, and before that since the last confirmed one.
    private var finishedKeys: (unwritten: Set<String>, unconfirmed: Set<String>) = ([], [])
    /// The version of the last write, whose outcome may be unknown.
    private var written: Int
    /// The last row of each read of the log that is not covered by a confirmed write.
    private var unsaved: [(end: Int, time: UnixTime)] = []
    /// The number of those that the last write has checked.
    private var writtenCount: Int = 0
    /// The open messages from this position on come from an earlier owner, and are not loaded yet.
    private var restored: Int = 0
    private var window: ReadAheadWindow

    init(_ row: SQLRow, of group: GroupKey, window: Int) throws {
        self.group = group
        self.window = ReadAheadWindow(bytes: window, minWeight: Self.minWeight)
        (partition, shift) = try (row.decode("partition"), row.decode("shift"))
        (version, progress) = try (row.decode("version"), PartitionProgress(row))
        written = version
    }

    /// The bytes that may still be read ahead.
    var room: Int { window.room }

    var needsSaving: Bool { isDirty || written > version }

    /// The position of the next read. A parked key is resumed when none of its messages is loaded.
    var start: Int {
        let resumed: Int? = progress.parked.lazy.filter { !self.window.contains(key: $0.key) }.map(\.value).min()
        return min(progress.open.first(from: restored) ?? progress.next, resumed ?? progress.next)
    }

    /// Admits the messages that were read from `start` on. Those older than `expiry` become dead letters.
    func load(_ chunks: [LogChunk], from start: Int, expiry: UnixTime, into dispatcher: Dispatcher) throws {
        // Once a key's message is skipped, its later ones must be skipped too.
        var stopped: Set<String> = Set(progress.parked.filter { $0.value < start }.keys)
        var end: Int = start
        var last: LogChunk?
        for chunk in chunks where room > 0 && chunk.positions.contains(end) {
            last = chunk
            isDirty = true
            mayHaveExpired = chunk.time < expiry || !chunk.isFor(group)
            if !chunk.isFor(group) { end = chunk.end }
            while end < chunk.end, room > 0 {
                if opens(end, key: chunk.message(at: end).key, stopped: &stopped) {
                    let retry: GroupProgress.Retry = progress.retries[end] ?? GroupProgress.Retry(attempts: 0)
                    let delivery: Delivery = chunk.delivery(at: end, attempts: retry.attempts)
                    if chunk.time < expiry {
                        deadLetters.append(delivery.message.dead(because: "it is older than the topic's maxAge"))
                        finish(end)
                    } else {
                        window.insert(delivery.message, at: end)
                        dispatcher.admit(delivery, due: retry.due)
                    }
                }
                end += 1
            }
        }
        if let last { unsaved.append((last.end, last.time)) }
        guard end > start || start >= head else {
            throw MessagingError(
                .corrupt, "partition \(partition) of '\(group.topic)' lacks the messages from \(start) on")
        }
        (restored, progress.next) = (max(restored, end), max(progress.next, end))
        for key in progress.parked.keys where !stopped.contains(key) {
            progress.parked[key] = end < progress.next ? max(end, progress.parked[key] ?? end) : nil
        }
    }

    /// Returns whether a message is to be loaded now. Otherwise it is finished, loaded or parked.
    private func opens(_ position: Int, key: String?, stopped: inout Set<String>) -> Bool {
        if progress.open.contains(position) { return position >= restored }
        guard progress.isUnread(position, key: key) else { return false }
        if position >= progress.next { progress.parkedCount += 1 }
        if let key {
            if stopped.contains(key) { return false }
            if window.isFull(for: key) {
                progress.parked[key] = position
                stopped.insert(key)
                return false
            }
        }
        progress.parkedCount -= 1
        progress.open.insert(position..<position + 1)
        return true
    }

    func finish(_ position: Int) {
        progress.open.remove(position)
        (progress.retries[position], isDirty) = (nil, true)
        if let key = window.remove(at: position) { finishedKeys.unwritten.insert(key) }
    }

    /// Returns whether a finished message of a key would be delivered again after a crash, and so after its successor.
    func hasUnsavedEnd(of key: String) -> Bool {
        finishedKeys.unwritten.contains(key) || finishedKeys.unconfirmed.contains(key)
    }

    /// Returns the statements that store the dead letters and then the progress. The last one has a row unless it was fenced.
    func save(in tables: BrokerTables, deadLetterTopic: String?, releases: Bool) -> [SQLQuery] {
        (written, isDirty) = (written + 1, false)
        finishedKeys = ([], finishedKeys.unwritten.union(finishedKeys.unconfirmed))
        writtenCount = unsaved.count
        let ends: String = unsaved.map { "\($0.end)" }.joined(separator: ",")
        let times: String = unsaved.map { "\($0.time)" }.joined(separator: ",")
        // The fence also checks the rows that were read: a server that has crashed, or a promoted standby, may lack them and
        // reuse their positions.
        let fence: SQLQuery = """
            topic = \(group.topic) AND group_name = \(group.name) AND partition = \(partition)
            AND version BETWEEN \(version) AND \(written) AND owner = \(tables.process)
            AND NOT EXISTS (
                SELECT FROM unnest(string_to_array(\(ends), ',')::bigint[], string_to_array(\(times), ',')::bigint[]) AS r (e, t)
                WHERE t IS DISTINCT FROM (SELECT time_ms FROM apus_broker_log
                    WHERE topic = \(group.topic) AND partition = \(partition) AND end_position = e))
            """
        let update: SQLQuery = """
            UPDATE apus_broker_progress SET version = \(written), owner = NULLIF(\(releases ? "" : tables.process), ''),
                shift = \(shift), first_open = \(progress.firstUnfinished()), next_position = \(progress.next),
                state = \(progress.state) WHERE \(fence) RETURNING 1
            """
        guard !deadLetters.isEmpty, let topic = deadLetterTopic else { return [update] }
        let letters: SQLQuery = "\(tables.chunk(deadLetters)) FROM apus_broker_progress WHERE \(fence) FOR UPDATE"
        return [tables.lock(topic), tables.append(letters, to: topic, partition: 0), update]
    }

    func confirmSave() {
        version = written
        finishedKeys.unconfirmed = []
        unsaved.removeFirst(exchange(&writtenCount, with: 0))
    }
}
