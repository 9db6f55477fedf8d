import ApusPrimitives
import ApusStorage
import DequeModule
import HeapModule

/// The state of a topic without its messages: the result of applying its entries, and the content of a checkpoint.
struct TopicState {
    static let format = 1

    var topic: Topic
    /// The oldest message that is kept.
    var first = LogMark()
    var nextOffset = 0
    var lastTime: UnixTime = 0
    var bytes = 0
    /// The start of each segment after the one that contains `first`.
    var segments: [LogMark] = []
    var scheduled = Heap<LogMark>()
    var nextScheduled = 0
    var groups: [String: GroupProgress] = [:]
    /// The greatest fencing token of each lock.
    var fences: [String: Int] = [:]

    func lag(of group: String) -> Int { nextOffset - (groups[group]?.finished.count ?? nextOffset) }

    /// The first offset that some group has not finished. Without a group, all messages wait for the first one.
    var firstNeeded: Int { groups.values.lazy.map { $0.finished.firstMissing(from: 0) }.min() ?? 0 }

    /// Returns the mark from which to search for a message.
    func mark(of offset: Int) -> LogMark {
        var mark = segments.last { $0.offset <= offset } ?? first
        mark.offset = max(offset, first.offset)
        return mark
    }

    mutating func apply(_ entry: TopicEntry, at position: SegmentedLog.Position) {
        switch entry {
        case .declared(let new): topic = new
        case .groupDeclared(let group):
            groups[group.name, default: GroupProgress(group: group)].group = group
            groups[group.name]?.finish(0..<first.offset)
        case .published(let stored):
            (nextOffset, lastTime) = (stored.offset + 1, stored.time)
            bytes += stored.message.byteCount
            guard stored.onlyGroup != nil else { break }
            for name in groups.keys where !stored.isFor(name) { groups[name]?.finish(stored.offset..<nextOffset) }
        case .scheduled(let stored):
            scheduled.insert(LogMark(offset: stored.offset, time: stored.time, position: position))
            nextScheduled = stored.offset + 1
        case .released: _ = scheduled.popMin()
        case .firstAttempts(let group, let offsets): groups[group]?.attempted.formUnion(offsets)
        case .laterAttempt(let group, let offset, let retry): groups[group]?.retries[offset] = retry
        case .finished(let group, let offsets): for range in offsets.ranges { groups[group]?.finish(range) }
        case .sought(let group, let offset): groups[group]?.seek(to: offset)
        case .trimmed(let mark, let left):
            (first, bytes) = (mark, left)
            segments.removeAll { $0.position.segment <= mark.position.segment }
            for name in groups.keys { groups[name]?.expire(before: mark.offset) }
        case .fenced(let lock, let number): fences[lock] = number
        }
    }
}

extension TopicState: Packable {
    init(from reader: inout ByteReader) throws {
        let format: Int = try reader.unpack()
        guard format == Self.format else {
            throw MessagingError(.unsupported, "the log has format \(format), which a later version of Apus wrote")
        }
        (topic, first, nextOffset) = try (reader.unpack(), reader.unpack(), reader.unpack())
        (lastTime, bytes, segments) = try (reader.unpack(), reader.unpack(), reader.unpack())
        (scheduled, nextScheduled) = try (Heap([LogMark](from: &reader)), reader.unpack())
        (groups, fences) = try (reader.unpack(), reader.unpack())
    }

    func pack(into writer: inout ByteWriter) {
        writer.pack(Self.format)
        writer.pack(topic, first, nextOffset)
        writer.pack(lastTime, bytes, segments)
        writer.pack(scheduled.unordered, nextScheduled)
        writer.pack(groups, fences)
    }
}
