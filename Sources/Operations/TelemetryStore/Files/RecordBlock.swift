import ApusPrimitives
import ApusStorage

struct RecordPosition: Hashable, Comparable, Sendable {
    var segment: UInt64
    var byte: Int

    static func < (left: Self, right: Self) -> Bool { (left.segment, left.byte) < (right.segment, right.byte) }
}

/// Adjacent frames of a file, which a search reads or skips together.
struct RecordBlock: Sendable {
    static let usualBytes = 64 * 1024

    let path: String
    let start: RecordPosition
    private(set) var length = 0
    /// The summary of the block's records, except for the traces and services, which are in `keys`.
    private(set) var summary = RecordSummary()
    private(set) var keys = KeyFilter()

    var end: RecordPosition { RecordPosition(segment: start.segment, byte: start.byte + length) }

    mutating func add(frameBytes: Int, _ frame: RecordSummary) {
        length += frameBytes
        summary.widen(by: frame)
        for trace in frame.traces { keys.insert(trace) }
        for service in frame.services { keys.insert(KeyFilter.key(service)) }
    }

    func mayHave(service: String?, in time: ClosedRange<Int64>) -> Bool {
        summary.earliest <= time.upperBound && summary.latest >= time.lowerBound
            && service.map { keys.mayContain(KeyFilter.key($0)) } ?? true
    }

    /// Blocks the thread. Records that have expired or were damaged since they were written are skipped.
    func records() -> [(end: RecordPosition, bytes: ArraySlice<UInt8>, context: ArraySlice<UInt8>)] {
        guard let bytes = try? DiskFile(path, .read).read(at: start.byte, count: length) else { return [] }
        var all: [(end: RecordPosition, bytes: ArraySlice<UInt8>, context: ArraySlice<UInt8>)] = []
        for frame in RecordFrame.all(in: bytes, from: start.byte) {
            var (rest, context) = (frame.records[...], ArraySlice<UInt8>())
            while let record = rest.popFirst() {
                if record.isEmpty {
                    context = rest.popFirst() ?? []
                } else {
                    all.append(
                        (RecordPosition(segment: start.segment, byte: start.byte + record.endIndex), record, context))
                }
            }
        }
        return all
    }
}

/// One write: a summary, then length-prefixed records. The index in its header is its offset in the file. An empty
/// record marks the next one as the context of those that follow.
struct RecordFrame {
    let offset: Int
    let length: Int
    let summary: RecordSummary
    private let body: ArraySlice<UInt8>

    static func encode(_ summary: RecordSummary, records: [UInt8], at offset: Int) -> [UInt8] {
        var writer = ByteWriter(reservingCapacity: records.count + 256)
        summary.write(to: &writer)
        writer.write(raw: records)
        return DiskFrame.encode(writer.bytes, index: UInt64(offset))
    }

    /// Returns the intact frames in bytes that were read at `base`. After damage, it scans for the next frame.
    static func all(in bytes: [UInt8], from base: Int) -> [RecordFrame] {
        var (frames, position) = ([RecordFrame](), 0)
        while position < bytes.count {
            let frame = RecordFrame(bytes[position...], offset: base + position)
            if let frame { frames.append(frame) }
            position += frame?.length ?? DiskFrame.alignment
        }
        return frames
    }

    private init?(_ bytes: ArraySlice<UInt8>, offset: Int) {
        guard let header = DiskFrame.header(of: bytes), header.frameBytes <= bytes.count,
            header.index == UInt32(truncatingIfNeeded: offset)
        else { return nil }
        let payload = bytes.dropFirst(DiskFrame.headerBytes).prefix(header.length)
        var reader = ByteReader(payload)
        guard CRC32C.checksum(payload) == header.checksum, let summary = try? RecordSummary(from: &reader) else {
            return nil
        }
        (self.offset, length, self.summary, body) = (
            offset, header.frameBytes, summary, payload.suffix(reader.remaining)
        )
    }

    var records: [ArraySlice<UInt8>] {
        var (reader, records) = (ByteReader(body), [ArraySlice<UInt8>]())
        while let count = try? reader.readVariable(UInt64.self),
            let record = try? reader.read(raw: Int(clamping: count))
        {
            records.append(record)
        }
        return records
    }
}
