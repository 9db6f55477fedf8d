import ApusPrimitives
import ApusRaft
import ApusStorage

/// The first sector of a segment file. It identifies the segment, and records the log's state at the segment's start.
///
/// `salt` is chosen at random when a file becomes a segment. Each record's checksum includes the salt, so stale records
/// in a recycled file are never accepted.
struct SegmentHeader: Equatable {
    static let bytes = DiskSectors.bytes
    /// The length of the header's prefix that holds the magic string, the segment's number and the salt.
    static let identifyingBytes = 32
    private static let magic = Array("apus raft log 1\n".utf8)

    var number: UInt64
    var salt: UInt64
    var firstSequence: UInt64
    /// The node's term, vote and commit index, and the position of its last entry, at the start of this segment.
    var position: LogPosition

    func encoded() -> [UInt8] {
        var writer = ByteWriter(reservingCapacity: Self.bytes)
        writer.write(raw: Self.magic)
        for field in [number, salt, firstSequence, position.lastIndex.rawValue, position.lastTerm.rawValue] {
            writer.write(field)
        }
        position.hardState.write(to: &writer)
        // The checksum covers the whole sector, so that any corruption of it is detected.
        writer.write(raw: [UInt8](repeating: 0, count: Self.bytes - 4 - writer.bytes.count))
        writer.write(CRC32C.checksum(writer.bytes))
        return writer.bytes
    }

    init?(decoding bytes: [UInt8]) {
        guard bytes.count == Self.bytes, bytes.starts(with: Self.magic) else { return nil }
        var reader = ByteReader(bytes[Self.magic.count...])
        var end = ByteReader(bytes.suffix(4))
        do throws(ByteReader.Malformed) {
            guard try end.read(UInt32.self) == CRC32C.checksum(bytes.dropLast(4)) else { return nil }
            number = try reader.read()
            salt = try reader.read()
            firstSequence = try reader.read()
            let (index, term) = (LogIndex(try reader.read(UInt64.self)), Term(try reader.read(UInt64.self)))
            position = LogPosition(
                hardState: try HardState(reading: &reader), lastIndex: index, lastTerm: term)
        } catch {
            return nil
        }
    }

    init(number: UInt64, salt: UInt64, firstSequence: UInt64, position: LogPosition) {
        self.number = number
        self.salt = salt
        self.firstSequence = firstSequence
        self.position = position
    }
}
