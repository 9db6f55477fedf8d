import CZlib
package import NIOCore

/// One gzip stream (RFC 1952), by zlib. It holds about 256 KiB.
package final class GzipEncoder {
    /// A 15-bit window, plus 16 to select the gzip format.
    package static let windowBits: Int32 = 15 + 16
    private static let memoryLevel: Int32 = 8

    /// zlib's state points back to it, so it must not move.
    private let stream = UnsafeMutablePointer<z_stream>.allocate(capacity: 1)

    /// Returns nil for a level outside 1 (fastest) to 9 (smallest), or if zlib cannot allocate its state.
    package init?(level: Int) {
        stream.initialize(to: z_stream())
        guard (1...9).contains(level),
            deflateInit2_(
                stream, Int32(level), Z_DEFLATED, Self.windowBits, Self.memoryLevel, Z_DEFAULT_STRATEGY, ZLIB_VERSION,
                Int32(MemoryLayout<z_stream>.size)) == Z_OK
        else { return nil }
    }

    deinit {
        deflateEnd(stream)
        stream.deallocate()
    }

    /// Compresses and flushes a chunk, so that the output so far decodes to all of the input so far.
    package func encode(_ chunk: ByteBuffer, isLast: Bool) -> ByteBuffer {
        var output = ByteBuffer()
        let room = Int(deflateBound(stream, UInt(chunk.readableBytes))) + 16
        chunk.withUnsafeReadableBytes { input in
            stream.pointee.next_in = UnsafeMutablePointer(
                mutating: input.baseAddress?.assumingMemoryBound(to: UInt8.self))
            stream.pointee.avail_in = UInt32(input.count)
            repeat {
                output.writeWithUnsafeMutableBytes(minimumWritableBytes: room) { space in
                    stream.pointee.next_out = space.baseAddress?.assumingMemoryBound(to: UInt8.self)
                    stream.pointee.avail_out = UInt32(space.count)
                    _ = deflate(stream, isLast ? Z_FINISH : Z_SYNC_FLUSH)
                    return space.count - Int(stream.pointee.avail_out)
                }
            } while stream.pointee.avail_out == 0
        }
        return output
    }
}
