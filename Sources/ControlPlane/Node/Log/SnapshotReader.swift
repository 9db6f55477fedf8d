package import ApusPrimitives
package import ApusRaft
import ApusStorage

/// Reads a snapshot from disk. The snapshot stays readable while the reader exists, even if a newer one replaces it.
package final class SnapshotReader: Sendable {
    package let metadata: SnapshotMetadata
    /// The size of the snapshot's data in bytes, without the file's header and checksums.
    package let byteCount: UInt64
    private let file: DiskFile
    private let headBytes: Int

    init(_ file: DiskFile) throws {
        self.file = file
        guard let head = try SnapshotFormat.head(of: file) else {
            throw RaftLogError.corrupt(file.path, at: 0, "not a snapshot header")
        }
        metadata = head.metadata
        headBytes = head.bytes
        let endOffset = max(headBytes, try file.size() - SnapshotFormat.endFrameBytes)
        let blocks = (endOffset - headBytes + SnapshotFormat.fullFrameBytes - 1) / SnapshotFormat.fullFrameBytes
        guard let end = try SnapshotFormat.frame(of: file, at: endOffset, index: UInt64(blocks) + 1), end.count == 8,
            case var reader = ByteReader(end), let bytes = try? reader.read(UInt64.self)
        else { throw RaftLogError.corrupt(file.path, at: endOffset, "the snapshot does not end here") }
        byteCount = bytes
    }

    /// Reads between one and `maximumBytes` bytes at `offset`, or none at the end. Blocks on disk I/O.
    ///
    /// - Throws: `RaftLogError` `.corrupt`, with the file and offset, or `.failed`.
    package func read(at offset: UInt64, maximumBytes: Int) throws(RaftLogError) -> Bytes {
        var content: [UInt8] = []
        let wanted = min(UInt64(max(maximumBytes, 1)), byteCount - min(offset, byteCount))
        content.reserveCapacity(Int(wanted))
        while content.count < wanted {
            let position = offset + UInt64(content.count)
            let block = try block(position / UInt64(SnapshotFormat.blockBytes))
            let rest = block[Int(position % UInt64(SnapshotFormat.blockBytes))...]
            content += rest.prefix(Int(wanted) - content.count)
        }
        return Bytes(content)
    }

    private func block(_ number: UInt64) throws(RaftLogError) -> [UInt8] {
        let offset = headBytes + Int(number) * SnapshotFormat.fullFrameBytes
        let block: [UInt8]?
        do throws(DiskError) {
            block = try SnapshotFormat.frame(of: file, at: offset, index: number + 1)
        } catch {
            throw RaftLogError(.failed, "cannot read the snapshot", cause: error)
        }
        let start = number * UInt64(SnapshotFormat.blockBytes)
        guard let block, block.count == min(UInt64(SnapshotFormat.blockBytes), byteCount - start) else {
            throw .corrupt(file.path, at: offset, "invalid record")
        }
        return block
    }
}
