import ApusKV
import ApusPrimitives
import NIOCore

/// Encodes watch responses. It caches encoded events, so an event that goes to several watchers is encoded only once.
struct WatchEncoder {
    private struct Key: Hashable {
        let revision: Int64
        let key: Bytes
        /// The key's version; 0 for a deletion. It distinguishes a put from a deletion in the same revision.
        let version: Int64
        let hasPrevious: Bool
    }

    private static let cacheBytes = 1 << 20

    private var cache: [Key: [UInt8]] = [:]
    /// The last event encoded. It saves a cache lookup, because consecutive watchers mostly need the same event.
    private var last: (key: Key, bytes: [UInt8])?
    /// The last batch of events encoded. Comparing a batch with it is cheaper than looking up each event in `cache`.
    private var lastBatch: (events: ArraySlice<Event>, parts: [[UInt8]])?
    private var cachedBytes = 0

    mutating func forget() {
        last = nil
        lastBatch = nil
        if cachedBytes == 0 { return }
        cache.removeAll(keepingCapacity: cache.count < 1_024)
        cachedBytes = 0
    }

    /// Encodes one watch response. If `fragmentBytes` is set, the response has only the events that fit in that size
    /// (but at least one), and the remaining events are returned in `rest`.
    mutating func events(
        _ events: ArraySlice<Event>, of watch: Int64, _ header: WireHeader, fragmentBytes: Int?
    ) -> (ByteBuffer, rest: ArraySlice<Event>) {
        if events.count == 1, let event = events.first { return (response(event, of: watch, header), []) }
        let head = ProtoSize.content(header.size) + ProtoSize.field(watch)
        // Split the response at the same points as etcd does. A response smaller than `fragmentBytes` is sent whole. In
        // a larger response, each fragment takes as many events as it can while staying below `fragmentBytes`.
        let limit = fragmentBytes.flatMap { limit in
            events.reduce(head) { $0 + ProtoSize.content($1.wireSize) } < limit ? nil : limit
        }
        let parts = limit.map { encoded(events, below: $0 - head - 2) } ?? encoded(all: events)
        let size = parts.reduce(0) { $0 + $1.count }
        let rest = events.dropFirst(parts.count)
        let response = ProtobufBuilder.buffer(capacity: Self.headSize + size) { writer in
            writer.header(header)
            writer.field(2, watch)
            writer.field(7, !rest.isEmpty)
            for part in parts { writer.raw(part) }
        }
        return (response, rest)
    }

    private mutating func encoded(all events: ArraySlice<Event>) -> [[UInt8]] {
        if let lastBatch, lastBatch.events == events { return lastBatch.parts }
        let parts = events.map { encoded($0) }
        if parts.reduce(0, { $0 + $1.count }) <= Self.cacheBytes { lastBatch = (events, parts) }
        return parts
    }

    /// Encodes the leading events whose total size stays below `limitBytes`, and always at least one event.
    private mutating func encoded(_ events: ArraySlice<Event>, below limitBytes: Int) -> [[UInt8]] {
        var parts: [[UInt8]] = []
        var size = 0
        for event in events {
            let part = encoded(event)
            size += part.count
            if !parts.isEmpty, size >= limitBytes { break }
            parts.append(part)
        }
        return parts
    }

    /// The maximum encoded size of the fields that precede a response's events: header, watch ID and fragment flag.
    private static let headSize = WireHeader.maximumSize + 2 * ProtoSize.maximumNumber

    mutating func response(_ event: Event, of watch: Int64, _ header: WireHeader) -> ByteBuffer {
        let part = encoded(event)
        return ProtobufBuilder.buffer(capacity: Self.headSize + part.count) { writer in
            writer.header(header)
            writer.field(2, watch)
            writer.raw(part)
        }
    }

    /// Returns the event encoded as a protobuf field, including its tag and length.
    private mutating func encoded(_ event: Event) -> [UInt8] {
        let key = Key(
            revision: event.revision.rawValue, key: event.kv.key, version: event.kv.version,
            hasPrevious: event.previous != nil)
        if let last, last.key == key { return last.bytes }
        let bytes: [UInt8]
        if let found = cache[key] {
            bytes = found
        } else {
            bytes = ProtobufBuilder.array(capacity: ProtoSize.content(event.wireSize)) { $0.event(11, event) }
            if cachedBytes + bytes.count > Self.cacheBytes { forget() }
            cache[key] = bytes
            cachedBytes += bytes.count
        }
        last = (key, bytes)
        return bytes
    }

    static func control(
        _ header: WireHeader, watch: Int64, created: Bool = false, canceled: Bool = false,
        compactRevision: Revision = .zero, reason: String = ""
    ) -> ByteBuffer {
        let size = WireHeader.maximumSize + 4 * ProtoSize.maximumNumber + ProtoSize.content(reason.utf8.count)
        return ProtobufBuilder.buffer(capacity: size) { writer in
            writer.header(header)
            writer.field(2, watch)
            writer.field(3, created)
            writer.field(4, canceled)
            writer.field(5, compactRevision.rawValue)
            writer.field(6, reason)
        }
    }
}
