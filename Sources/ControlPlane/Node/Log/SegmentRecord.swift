import ApusPrimitives
import ApusStorage

/// The format of a log record: a 32-byte header, the payload, and 0xFF padding (at least one byte) to a multiple of 32.
///
/// Each record is synced before the next is written, so a crash can tear only the last one. The alignment keeps a
/// header within one disk sector. The header has these little-endian fields:
/// - The record's length (4 bytes) and the payload's length (4).
/// - How many of the record's sectors contain only zeros (4 bytes), which helps to recognize a torn write.
/// - The checksum of the payload and padding (4), and the sequence number (8).
/// - The header's checksum (4). It also covers the segment's random salt and the record's file offset.
/// - A magic number whose last byte is not zero (4).
enum SegmentRecord {
    static let headerBytes = 32
    static let alignment = 32
    private static let mark: UInt32 = 0x5245_4331

    struct Header: Equatable {
        var recordBytes: Int
        var payloadBytes: Int
        var zeroSectors: Int
        var checksum: UInt32
        var sequence: UInt64
    }

    /// Pads the record and fills in its header for writing at `offset`. A retry may call it again with another offset.
    static func seal(_ buffer: inout RecordBuffer, sequence: UInt64, salt: UInt64, offset: Int) {
        let payloadBytes = buffer.finish(alignment: alignment)
        let recordBytes = buffer.count
        buffer.withUnsafeMutableBytes { bytes in
            let content = UnsafeRawBufferPointer(rebasing: bytes[headerBytes...])
            // The header is filled in below. Set one byte now, so that its sector is not counted as all zeros.
            bytes[0] = UInt8.max
            // Count the record's all-zero sectors, and store that number in the header. If recovery later finds more of
            // them, it knows that the write was torn, because unwritten sectors read as zeros.
            let zeroSectors = DiskSectors.zeros(in: UnsafeRawBufferPointer(bytes), at: offset)
            bytes.store(UInt32(recordBytes), at: 0)
            bytes.store(UInt32(payloadBytes), at: 4)
            bytes.store(UInt32(zeroSectors), at: 8)
            bytes.store(CRC32C.checksum(content), at: 12)
            bytes.store(sequence, at: 16)
            bytes.store(mark, at: 28)
            bytes.store(headerChecksum(UnsafeRawBufferPointer(bytes), salt: salt, offset: offset), at: 24)
        }
    }

    /// Decodes the record header at the start of `bytes`, or returns nil if the header is invalid. The header's
    /// checksum also covers `salt` (the segment's random value) and `offset` (the record's position in the file).
    static func header(of bytes: UnsafeRawBufferPointer, salt: UInt64, offset: Int) -> Header? {
        guard bytes.count >= headerBytes, bytes.number(UInt32.self, at: 28) == mark,
            bytes.number(UInt32.self, at: 24) == headerChecksum(bytes, salt: salt, offset: offset)
        else { return nil }
        let header = Header(
            recordBytes: Int(bytes.number(UInt32.self, at: 0)), payloadBytes: Int(bytes.number(UInt32.self, at: 4)),
            zeroSectors: Int(bytes.number(UInt32.self, at: 8)), checksum: bytes.number(UInt32.self, at: 12),
            sequence: bytes.number(UInt64.self, at: 16))
        guard header.recordBytes % alignment == 0, header.recordBytes > headerBytes + header.payloadBytes else {
            return nil
        }
        return header
    }

    static func isWhole(_ record: UnsafeRawBufferPointer, _ header: Header) -> Bool {
        CRC32C.checksum(UnsafeRawBufferPointer(rebasing: record[headerBytes...])) == header.checksum
    }

    /// Returns whether a record with a wrong checksum was cut short by a crash, rather than corrupted.
    ///
    /// Records are written over zeros, so an interrupted write leaves zeros behind. A complete record ends with a
    /// non-zero byte, and has as many all-zero sectors as its header says.
    static func isTorn(_ record: UnsafeRawBufferPointer, _ header: Header, at offset: Int) -> Bool {
        record[record.count - 1] == 0 || DiskSectors.zeros(in: record, at: offset) > header.zeroSectors
    }

    private static func headerChecksum(_ bytes: UnsafeRawBufferPointer, salt: UInt64, offset: Int) -> UInt32 {
        var checksum = CRC32C()
        checksum.update(UnsafeRawBufferPointer(rebasing: bytes[..<24]))
        withUnsafeBytes(of: (salt.littleEndian, UInt64(offset).littleEndian)) { checksum.update($0) }
        return checksum.value
    }
}

extension UnsafeMutableRawBufferPointer {
    fileprivate func store(_ value: some FixedWidthInteger, at offset: Int) {
        storeBytes(of: value.littleEndian, toByteOffset: offset, as: type(of: value))
    }
}

extension UnsafeRawBufferPointer {
    fileprivate func number<Number: FixedWidthInteger & BitwiseCopyable>(_: Number.Type, at offset: Int) -> Number {
        Number(littleEndian: loadUnaligned(fromByteOffset: offset, as: Number.self))
    }
}
