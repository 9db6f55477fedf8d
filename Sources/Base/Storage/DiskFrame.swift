import ApusPrimitives

/// The unit of writing to disk: a header, the payload, and padding to a multiple of 16 bytes.
///
/// All writes that share one sync are in one frame, so a frame that was not completed is always the last of its file.
/// The header (length, checksum of the payload, low bits of the index, checksum of these twelve bytes; little-endian)
/// has a checksum of its own: without it, damage to a length would look like the end of the log.
package enum DiskFrame {
    package static let headerBytes = 16
    package static let alignment = 16
    /// A longer payload is treated as corruption.
    package static let maximumPayloadBytes = 256 * 1024 * 1024
    package struct Header: Equatable {
        package var length: Int
        package var checksum: UInt32
        package var index: UInt32

        package var frameBytes: Int {
            (headerBytes + length + alignment - 1) / alignment * alignment
        }
    }

    /// - Parameter index: the index of the payload's first item. The header stores its low 32 bits.
    package static func encode(_ payload: [UInt8], index: UInt64) -> [UInt8] {
        var frame = ByteWriter(reservingCapacity: headerBytes + payload.count + alignment)
        frame.write(UInt32(payload.count))
        frame.write(CRC32C.checksum(payload))
        frame.write(UInt32(truncatingIfNeeded: index))
        frame.write(CRC32C.checksum(frame.bytes))
        frame.write(raw: payload)
        while frame.bytes.count % alignment != 0 { frame.write(UInt8.max) }
        return frame.bytes
    }

    /// Encodes the first frame of a file. Its index is random, so that an `Installation` can identify the file,
    /// and has the top bit set, so that it is not taken for an offset.
    package static func encodeHead(_ payload: [UInt8]) -> [UInt8] {
        encode(payload, index: .random(in: 1 << 31..<1 << 32))
    }

    package static func header(of bytes: ArraySlice<UInt8>) -> Header? {
        var reader = ByteReader(bytes)
        guard let length = try? reader.read(UInt32.self), let checksum = try? reader.read(UInt32.self),
            let index = try? reader.read(UInt32.self), let own = try? reader.read(UInt32.self),
            own == CRC32C.checksum(bytes.prefix(12)), length <= maximumPayloadBytes
        else { return nil }
        return Header(length: Int(length), checksum: checksum, index: index)
    }

    /// Returns whether the invalid bytes at the end of a file are a torn last write. If not, acknowledged data is
    /// corrupt.
    ///
    /// A torn write ends early or lacks whole sectors, which then read as zeros (as in etcd's `wal/decoder.go`), and no
    /// frame follows it.
    package static func isTorn(_ rest: [UInt8], at offset: Int) -> Bool {
        guard rest.count >= headerBytes else { return true }
        if let header = header(of: rest[...]) {
            if header.frameBytes > rest.count { return true }
            return header.frameBytes == rest.count && rest.withUnsafeBytes { DiskSectors.zeros(in: $0, at: offset) > 0 }
        }
        let sectorEnd = min(rest.count, DiskSectors.end(after: offset) - offset)
        guard rest[..<sectorEnd].allSatisfy({ $0 == 0 }) else { return false }
        return !stride(from: alignment, to: rest.count, by: alignment).contains { header(of: rest[$0...]) != nil }
    }
}
