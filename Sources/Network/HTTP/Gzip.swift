import CZlib
package import NIOCore

/// Compresses and decompresses gzip (RFC 1952), using zlib.
package enum Gzip {
    /// One stream that is compressed in chunks. It holds about 256 KiB.
    package final class Encoder {
        private static let memoryLevel: Int32 = 8

        /// zlib's state points back to it, so it must not move.
        private let stream = UnsafeMutablePointer<z_stream>.allocate(capacity: 1)

        /// Returns nil for a level outside 1 (fastest) to 9 (smallest), or if zlib cannot allocate its state.
        package init?(level: Int) {
            stream.initialize(to: z_stream())
            guard (1...9).contains(level),
                deflateInit2_(
                    stream, Int32(level), Z_DEFLATED, Gzip.windowBits, Self.memoryLevel, Z_DEFAULT_STRATEGY,
                    ZLIB_VERSION,
                    Int32(MemoryLayout<z_stream>.size)) == Z_OK
            else { return nil }
        }

        deinit {
            deflateEnd(stream)
            stream.deallocate()
        }

        /// Compresses and flushes a chunk, so that the output so far decodes to all of the input so far.
        package func encode(_ chunk: ByteBuffer, isLast: Bool) -> ByteBuffer {
            let room = Int(deflateBound(stream, UInt(chunk.readableBytes))) + 16
            return Gzip.pump(chunk, through: stream, room: room, limit: .max) {
                _ = deflate(stream, isLast ? Z_FINISH : Z_SYNC_FLUSH)
                return stream.pointee.avail_out == 0
            }
        }
    }

    /// A 15-bit window, plus 16 to select the gzip format.
    private static let windowBits: Int32 = 15 + 16
    /// zlib's default, which other implementations of gRPC use too.
    private static let level: Int = 6
    private static let chunkBytes: Int = 16 * 1024

    package static func compress(_ message: ByteBuffer) throws(GzipError) -> ByteBuffer {
        guard let encoder = Encoder(level: level) else { throw .outOfMemory }
        return encoder.encode(message, isLast: true)
    }

    /// - Parameter limit: the maximum decompressed size in bytes. Decompression stops as soon as the output exceeds it.
    package static func decompress(_ compressed: ByteBuffer, limit: Int) throws(GzipError) -> ByteBuffer {
        try decompress(compressed, limit: limit, windowBits: windowBits, format: "gzip")
    }

    /// Decompresses a `deflate` message: zlib's format (RFC 1950), or the raw DEFLATE data that some senders use.
    package static func decompress(deflated: ByteBuffer, limit: Int) throws(GzipError) -> ByteBuffer {
        let head: UInt16 = deflated.getInteger(at: deflated.readerIndex) ?? 0
        let hasHeader: Bool = head & 0x8F00 == 0x0800 && head.isMultiple(of: 31)
        return try decompress(deflated, limit: limit, windowBits: hasHeader ? 15 : -15, format: "deflate")
    }

    private static func decompress(_ compressed: ByteBuffer, limit: Int, windowBits: Int32, format: String)
        throws(GzipError) -> ByteBuffer
    {
        let stream = UnsafeMutablePointer<z_stream>.allocate(capacity: 1)
        stream.initialize(to: z_stream())
        defer { stream.deallocate() }
        guard inflateInit2_(stream, windowBits, ZLIB_VERSION, Int32(MemoryLayout<z_stream>.size)) == Z_OK else {
            throw .outOfMemory
        }
        defer { inflateEnd(stream) }
        var status: Int32 = Z_OK
        let output: ByteBuffer = pump(compressed, through: stream, room: chunkBytes, limit: limit) {
            status = inflate(stream, Z_NO_FLUSH)
            // zlib returns another status as soon as it can make no progress.
            return status == Z_OK
        }
        guard output.readableBytes <= limit else { throw .tooLarge(limit: limit) }
        guard status == Z_STREAM_END, stream.pointee.avail_in == 0 else { throw .invalid(format: format) }
        return output
    }

    /// Gives `input` to the stream, and calls `step` with fresh space until it returns false or the output exceeds `limit`.
    private static func pump(
        _ input: ByteBuffer, through stream: UnsafeMutablePointer<z_stream>, room: Int, limit: Int, step: () -> Bool
    ) -> ByteBuffer {
        var output = ByteBuffer()
        input.withUnsafeReadableBytes { bytes in
            stream.pointee.next_in = UnsafeMutablePointer(
                mutating: bytes.baseAddress?.assumingMemoryBound(to: UInt8.self))
            stream.pointee.avail_in = UInt32(bytes.count)
            var continues: Bool = true
            while continues, output.readableBytes <= limit {
                let allowed: Int = limit - output.readableBytes
                output.writeWithUnsafeMutableBytes(minimumWritableBytes: room) { space in
                    // One byte beyond the limit shows that it is exceeded.
                    let count: Int = min(space.count - 1, allowed) + 1
                    stream.pointee.next_out = space.baseAddress?.assumingMemoryBound(to: UInt8.self)
                    stream.pointee.avail_out = UInt32(count)
                    continues = step()
                    return count - Int(stream.pointee.avail_out)
                }
            }
        }
        return output
    }
}

package enum GzipError: Error, Equatable, CustomStringConvertible {
    case tooLarge(limit: Int)
    case invalid(format: String)
    case outOfMemory

    package var description: String {
        switch self {
        case .tooLarge(let limit): "the decompressed data exceeds \(limit) bytes"
        case .invalid(let format): "the compressed data is not valid \(format)"
        case .outOfMemory: "zlib cannot allocate its state"
        }
    }
}
