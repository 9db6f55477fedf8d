import ApusPrimitives
import ApusStorage

/// Records in numbered segment files. The oldest files are deleted when the size or age limit is exceeded.
///
/// Unlike `SegmentedLog`, it syncs only a file's header and skips damaged records, because the console's availability
/// matters more than its telemetry. Only the process that created a file appends to it, so torn writes need no repair.
/// Its methods block.
struct RecordLog {
    struct Entry {
        let bytes: [UInt8]
        let summary: RecordSummary
        /// The resource and the scope, which a frame stores once for adjacent records that share them.
        var context: [UInt8] = []
    }

    private struct Segment {
        let number: UInt64
        var bytes: Int
        var latest = Int64.min
        var blocks: [RecordBlock] = []
        var services: Set<String> = []
    }

    /// Format 2 adds contexts, links, namespaces, exponential histograms and runs of unchanged columns. Whatever is
    /// valid in format 1 means the same in it, so older files are read as they are.
    static let formatVersion: UInt32 = 2
    static let maximumServices = 1000
    private static let magic = Array("apus telemetry".utf8)
    /// A segment, which is deleted as a whole, holds at most about a sixteenth of the size or age limit.
    private static let segmentsAtBound = 16
    /// A file is read whole when the store opens.
    private static let maximumSegmentBytes = 16 << 20
    /// The disk space that even the shortest file takes.
    private static let minimumSegmentBytes = 4096

    private let installation: Installation
    private let folder: DiskFolder
    private let prefix: String
    private let disk: Disk
    private let maximumBytes: Int
    private let retention: Int64
    private var segments: [Segment] = []
    private var lastNumber: UInt64 = 0
    private var open: (file: DiskFile, since: Int64)?
    /// The bytes that were not valid frames when the files were opened.
    private(set) var damagedBytes = 0

    /// - Parameter replay: called for each frame, with whether it begins a file or follows damage.
    /// - Throws: `DiskError`; `TelemetryStoreError` for a file of a later version.
    init(
        in installation: Installation, prefix: String, disk: Disk, maximumBytes: Int, retentionNanoseconds: Int64,
        replay: (RecordFrame, _ followsGap: Bool) -> Void = { _, _ in }
    ) throws {
        self.installation = installation
        (folder, self.prefix, self.disk) = (installation.folder, prefix, disk)
        (self.maximumBytes, retention) = (maximumBytes, retentionNanoseconds)
        for number in try folder.numbers(prefix) where number < .max / 2 { try load(number, replay) }
    }

    var bytes: Int { segments.reduce(0) { $0 + max($1.bytes, Self.minimumSegmentBytes) } }
    var parts: [Installation.Part] { segments.map { .log(DiskFolder.name(prefix, $0.number)) } }
    /// Oldest first.
    var blocks: [RecordBlock] { segments.flatMap(\.blocks) }
    var services: Set<String> { segments.reduce(into: []) { $0.formUnion($1.services) } }
    /// Whether the next record begins a file.
    var isBetweenSegments: Bool { open == nil }

    /// - Returns: how many entries could not be written, and why.
    mutating func append(_ entries: [Entry], now: Int64) -> (count: Int, cause: DiskError)? {
        var rest = entries[...]
        while !rest.isEmpty {
            let left = rest.count
            var (summary, records) = (RecordSummary(), ByteWriter())
            var context: [UInt8] = []
            while records.bytes.count < min(RecordBlock.usualBytes, segmentBytes), let entry = rest.popFirst() {
                summary.add(entry.summary)
                if entry.context != context {
                    context = entry.context
                    records.write(Bytes([]))
                    records.write(Bytes(context))
                }
                records.write(Bytes(entry.bytes))
            }
            do {
                try write(summary, records: records.bytes, now: now)
            } catch {
                closeSegment()
                return (left, error)
            }
            if segments[segments.count - 1].bytes >= segmentBytes { closeSegment() }
            expire(now: now)
        }
        return nil
    }

    mutating func closeSegment() {
        open = nil
        if segments.last?.blocks.isEmpty == true { removeSegment(at: segments.count - 1) }
    }

    mutating func expire(now: Int64) {
        if let open, now - open.since > retention / Int64(Self.segmentsAtBound) { closeSegment() }
        while let first = segments.first, bytes > maximumBytes || first.latest < now - retention {
            if segments.count == 1 { open = nil }
            removeSegment(at: 0)
        }
    }

    private var segmentBytes: Int { min(maximumBytes / Self.segmentsAtBound, Self.maximumSegmentBytes) }

    private mutating func removeSegment(at index: Int) {
        // If the removal fails, the file is found again at the next start.
        try? installation.remove([DiskFolder.name(prefix, segments.remove(at: index).number)])
    }

    private mutating func write(_ summary: RecordSummary, records: [UInt8], now: Int64) throws(DiskError) {
        let file = if let open { open.file } else { try beginSegment(now: now) }
        let offset = segments[segments.count - 1].bytes
        let frame = RecordFrame.encode(summary, records: records, at: offset)
        do {
            try file.write(frame, at: offset)
        } catch {
            try? file.truncate(to: offset)
            throw error
        }
        segments[segments.count - 1].bytes += frame.count
        index(summary, at: offset, length: frame.count, path: file.path)
    }

    private mutating func beginSegment(now: Int64) throws(DiskError) -> DiskFile {
        // Numbers follow the clock, so that a cursor from before the directory was emptied precedes all new records.
        lastNumber = max(lastNumber + 1, UInt64(clamping: now / 1_000_000))
        let file = try DiskFile(folder.file(DiskFolder.name(prefix, lastNumber)), .replace, disk: disk)
        var head = ByteWriter()
        head.write(raw: Self.magic)
        head.write(Self.formatVersion)
        let frame = DiskFrame.encodeHead(head.bytes)
        segments.append(Segment(number: lastNumber, bytes: frame.count))
        try file.write(frame, at: 0)
        try file.sync()
        try folder.sync()
        try installation.add([.log(DiskFolder.name(prefix, lastNumber))])
        open = (file, now)
        return file
    }

    private mutating func index(_ summary: RecordSummary, at offset: Int, length: Int, path: String) {
        var segment = segments.removeLast()
        if segment.blocks.last.map({ $0.end.byte != offset || $0.length >= RecordBlock.usualBytes }) ?? true {
            segment.blocks.append(RecordBlock(path: path, start: RecordPosition(segment: segment.number, byte: offset)))
        }
        segment.blocks[segment.blocks.count - 1].add(frameBytes: length, summary)
        segment.latest = max(segment.latest, summary.latest)
        segment.services.formUnion(summary.services.prefix(Self.maximumServices - segment.services.count))
        segments.append(segment)
    }

    private mutating func load(_ number: UInt64, _ replay: (RecordFrame, Bool) -> Void) throws {
        let file = try DiskFile(folder.file(DiskFolder.name(prefix, number)), .read)
        // A killed process may have left the file unsynced, and the installation is about to record it.
        try file.sync()
        let size = try file.size()
        let bytes = try file.read(at: 0, count: min(size, 2 * Self.maximumSegmentBytes))
        var whole = try Self.checkVersion(bytes, path: file.path)
        lastNumber = number
        segments.append(Segment(number: number, bytes: size))
        var expected = 0
        for frame in RecordFrame.all(in: bytes, from: 0) {
            index(frame.summary, at: frame.offset, length: frame.length, path: file.path)
            replay(frame, frame.offset != expected)
            (expected, whole) = (frame.offset + frame.length, whole + frame.length)
        }
        damagedBytes += size - whole
        closeSegment()
    }

    /// - Returns: the length of the file's head; 0 if it is damaged.
    private static func checkVersion(_ bytes: [UInt8], path: String) throws -> Int {
        guard let header = DiskFrame.header(of: bytes[...]), header.frameBytes <= bytes.count else { return 0 }
        let payload = bytes.dropFirst(DiskFrame.headerBytes).prefix(header.length)
        var reader = ByteReader(payload.dropFirst(magic.count))
        guard CRC32C.checksum(payload) == header.checksum, payload.starts(with: magic),
            let version = try? reader.read(UInt32.self)
        else { return 0 }
        guard (1...formatVersion).contains(version) else {
            throw TelemetryStoreError(
                .cannotOpen,
                "\(path) has format \(version), and this version of Apus reads formats 1 to \(formatVersion): "
                    + "use a later version, or another directory")
        }
        return header.frameBytes
    }
}
