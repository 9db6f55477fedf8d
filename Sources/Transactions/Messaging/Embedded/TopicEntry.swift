import ApusPrimitives
import ApusStorage
import Foundation

/// A log entry: one change of a topic. The entries of a frame take effect atomically.
enum TopicEntry {
    case declared(Topic)
    case groupDeclared(ConsumerGroup)
    case published(StoredMessage)
    /// A delayed message. Its `time` is when it is due, and its `offset` is its number among the delayed ones.
    case scheduled(StoredMessage)
    /// The earliest scheduled message was published.
    case released
    case firstAttempts(group: String, OffsetSet)
    case laterAttempt(group: String, offset: Int, GroupProgress.Retry)
    case finished(group: String, OffsetSet)
    case sought(group: String, offset: Int)
    case trimmed(to: LogMark, bytes: Int)
    case fenced(lock: String, number: Int)
}

struct StoredMessage {
    var offset: Int
    var time: UnixTime
    var partition: Int
    var onlyGroup: String?
    var message: Message

    func isFor(_ group: String) -> Bool { onlyGroup.map { $0 == group } ?? true }

    func delivery(attempts: Int) -> Delivery {
        Delivery(
            message: message, partition: partition, offset: offset, time: Date(unixTime: time), attempt: attempts,
            tag: Delivery.Tag(message: offset))
    }
}

/// A read position: the message `offset` is at `position` or after it. Marks sort by time, then by offset.
struct LogMark: Comparable {
    var offset = 0
    /// Messages before the mark have at most this time, and messages after it have at least this time.
    var time: UnixTime = 0
    var position = SegmentedLog.Position(segment: 0)

    static func < (left: LogMark, right: LogMark) -> Bool { (left.time, left.offset) < (right.time, right.offset) }
}

extension TopicEntry: Packable {
    init(from reader: inout ByteReader) throws {
        switch try reader.unpack() as Int {
        case 1: self = try .declared(reader.unpack())
        case 2: self = try .groupDeclared(reader.unpack())
        case 3: self = try .published(reader.unpack())
        case 4: self = try .scheduled(reader.unpack())
        case 5: self = .released
        case 6: self = try .firstAttempts(group: reader.unpack(), reader.unpack())
        case 7: self = try .laterAttempt(group: reader.unpack(), offset: reader.unpack(), reader.unpack())
        case 8: self = try .finished(group: reader.unpack(), reader.unpack())
        case 9: self = try .sought(group: reader.unpack(), offset: reader.unpack())
        case 10: self = try .trimmed(to: reader.unpack(), bytes: reader.unpack())
        case 11: self = try .fenced(lock: reader.unpack(), number: reader.unpack())
        default: throw reader.malformed(expected: "a known kind of entry")
        }
    }

    func pack(into writer: inout ByteWriter) {
        switch self {
        case .declared(let topic): writer.pack(1, topic)
        case .groupDeclared(let group): writer.pack(2, group)
        case .published(let message): writer.pack(3, message)
        case .scheduled(let message): writer.pack(4, message)
        case .released: writer.pack(5)
        case .firstAttempts(let group, let offsets): writer.pack(6, group, offsets)
        case .laterAttempt(let group, let offset, let retry):
            writer.pack(7, group, offset)
            writer.pack(retry)
        case .finished(let group, let offsets): writer.pack(8, group, offsets)
        case .sought(let group, let offset): writer.pack(9, group, offset)
        case .trimmed(let mark, let bytes): writer.pack(10, mark, bytes)
        case .fenced(let lock, let number): writer.pack(11, lock, number)
        }
    }

    static func each(in payload: ArraySlice<UInt8>, _ visit: (TopicEntry) throws -> Void) throws {
        var reader = ByteReader(payload)
        while reader.remaining > 0 { try visit(reader.unpack()) }
    }
}

extension StoredMessage: Packable {
    init(from reader: inout ByteReader) throws {
        (offset, time, partition) = try (reader.unpack(), reader.unpack(), reader.unpack())
        (onlyGroup, message) = try (String?(from: &reader), reader.unpack())
    }

    func pack(into writer: inout ByteWriter) {
        writer.pack(offset, time, partition)
        writer.pack(onlyGroup, message)
    }
}

extension LogMark: Packable {
    init(from reader: inout ByteReader) throws {
        (offset, time) = try (reader.unpack(), reader.unpack())
        position = try SegmentedLog.Position(segment: reader.unpack(), byte: reader.unpack())
    }

    func pack(into writer: inout ByteWriter) {
        writer.pack(offset, time)
        writer.pack(position.segment, position.byte)
    }
}
