import ApusPrimitives
import ApusRaft
import ApusStorage

/// A snapshot file is a sequence of frames: the metadata, the data in fixed-size blocks, and the total length.
///
/// Every block but the last is full, so the position of any byte can be computed.
enum SnapshotFormat {
    static let blockBytes = 64 * 1024
    static let fullFrameBytes = DiskFrame.headerBytes + blockBytes
    static let endFrameBytes = 2 * DiskFrame.alignment
    private static let magic = Array("apus raft snapshot 1\n".utf8)

    /// Encodes the file's first frame. `source` is the node that sent the snapshot, or nil if this node took it.
    static func head(_ metadata: SnapshotMetadata, source: NodeID?) -> [UInt8] {
        var writer = ByteWriter()
        writer.write(raw: magic)
        writer.write(source?.rawValue ?? 0)
        metadata.write(to: &writer)
        return DiskFrame.encode(writer.bytes, index: 0)
    }

    static func end(bytes: UInt64, blocks: UInt64) -> [UInt8] {
        var writer = ByteWriter()
        writer.write(bytes)
        return DiskFrame.encode(writer.bytes, index: blocks + 1)
    }

    struct Head {
        let metadata: SnapshotMetadata
        let source: NodeID?
        /// The size of the header frame in bytes, which is also the file offset of the first data block.
        let bytes: Int
    }

    static func head(of file: DiskFile) throws(DiskError) -> Head? {
        guard let payload = try frame(of: file, at: 0, index: 0), payload.starts(with: magic) else { return nil }
        var reader = ByteReader(payload[magic.count...])
        do throws(ByteReader.Malformed) {
            let source = try reader.read(UInt64.self)
            let metadata = try SnapshotMetadata(reading: &reader)
            return Head(
                metadata: metadata, source: source == 0 ? nil : NodeID(source),
                bytes: head(metadata, source: nil).count)
        } catch {
            return nil
        }
    }

    /// Returns the payload of the frame at `offset`, or nil if it is missing, damaged or not numbered `index`.
    static func frame(of file: DiskFile, at offset: Int, index: UInt64) throws(DiskError) -> [UInt8]? {
        let head = try file.read(at: offset, count: DiskFrame.headerBytes)
        guard let header = DiskFrame.header(of: head[...]), header.index == UInt32(truncatingIfNeeded: index),
            // No valid frame is longer than `fullFrameBytes`, so a greater length means damage.
            header.length <= fullFrameBytes
        else { return nil }
        let payload = try file.read(at: offset + DiskFrame.headerBytes, count: header.length)
        return CRC32C.checksum(payload) == header.checksum && payload.count == header.length ? payload : nil
    }
}

struct SnapshotFileWriter {
    let metadata: SnapshotMetadata
    let source: NodeID?
    let file: DiskFile
    private let headBytes: Int
    private var blocks: UInt64 = 0
    private var rest: [UInt8] = []
    private var unsyncedBytes = 0
    /// The number of bytes written between two syncs. Syncing along the way keeps the sync in `finish` short.
    private static let syncBytes = 1 << 20

    var bytes: UInt64 { blocks * UInt64(SnapshotFormat.blockBytes) + UInt64(rest.count) }

    init(_ metadata: SnapshotMetadata, source: NodeID?, to file: DiskFile) throws(DiskError) {
        self.metadata = metadata
        self.source = source
        self.file = file
        let head = SnapshotFormat.head(metadata, source: source)
        headBytes = head.count
        try file.write(head, at: 0)
    }

    /// Resumes an interrupted file after its last complete block. Returns nil if it has no valid header.
    init?(resuming file: DiskFile) throws(DiskError) {
        guard let head = try SnapshotFormat.head(of: file) else { return nil }
        metadata = head.metadata
        source = head.source
        self.file = file
        headBytes = head.bytes
        while let block = try SnapshotFormat.frame(of: file, at: restOffset, index: blocks + 1),
            block.count == SnapshotFormat.blockBytes
        {
            blocks += 1
        }
        try file.truncate(to: restOffset)
    }

    /// Appends snapshot data. If the disk is full, this may throw after accepting a prefix of `content`. `bytes` then
    /// includes that prefix, and a retry must pass only the rest.
    mutating func append(_ content: ArraySlice<UInt8>) throws(DiskError) {
        var content = content
        while true {
            if rest.count == SnapshotFormat.blockBytes { try writeRest() }
            if content.isEmpty { break }
            let taken = content.prefix(SnapshotFormat.blockBytes - rest.count)
            rest += taken
            content = content.dropFirst(taken.count)
        }
        if unsyncedBytes >= Self.syncBytes {
            try file.sync()
            unsyncedBytes = 0
        }
    }

    /// Writes the last block and the total length, and syncs. It may be retried if the disk was full.
    func finish() throws(DiskError) {
        var end: [UInt8] = []
        if !rest.isEmpty { end += DiskFrame.encode(rest, index: blocks + 1) }
        end += SnapshotFormat.end(bytes: bytes, blocks: blocks + (rest.isEmpty ? 0 : 1))
        try file.write(end, at: restOffset)
        try file.sync()
    }

    private var restOffset: Int { headBytes + Int(blocks) * SnapshotFormat.fullFrameBytes }

    private mutating func writeRest() throws(DiskError) {
        try file.write(DiskFrame.encode(rest, index: blocks + 1), at: restOffset)
        unsyncedBytes += rest.count
        blocks += 1
        rest.removeAll(keepingCapacity: true)
    }
}
