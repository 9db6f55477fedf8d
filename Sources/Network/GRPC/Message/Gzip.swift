import CZlib
package import NIOCore

/// Compresses and decompresses single messages with gzip (RFC 1952), using zlib.
package enum Gzip {
    /// The zlib compression level, which is the same as in other gRPC implementations.
    private static let level = 6
    private static let chunk = 16 * 1024

    package static func compress(_ message: ByteBuffer) throws(GRPCError) -> ByteBuffer {
        guard let encoder = GzipEncoder(level: level) else {
            throw GRPCError(.internalError, "zlib cannot compress", reach: .notSent)
        }
        return encoder.encode(message, isLast: true)
    }

    /// - Parameter limit: the maximum decompressed size in bytes. Decompression stops as soon as the output exceeds it.
    /// - Throws: `.resourceExhausted` for a larger message, or `.internalError` for invalid gzip.
    package static func decompress(_ compressed: ByteBuffer, limit: Int) throws(GRPCError) -> ByteBuffer {
        try decompress(compressed, limit: limit, windowBits: GzipEncoder.windowBits, format: "gzip")
    }

    /// Decompresses a `deflate` message: zlib's format (RFC 1950), or the raw DEFLATE data that some senders use.
    ///
    /// - Throws: `.resourceExhausted` if the result exceeds `limit` bytes, or `.internalError` for invalid data.
    package static func decompress(deflated: ByteBuffer, limit: Int) throws(GRPCError) -> ByteBuffer {
        let head: UInt16 = deflated.getInteger(at: deflated.readerIndex) ?? 0
        let hasHeader: Bool = head & 0x8F00 == 0x0800 && head.isMultiple(of: 31)
        return try decompress(deflated, limit: limit, windowBits: hasHeader ? 15 : -15, format: "deflate")
    }

    private static func decompress(_ compressed: ByteBuffer, limit: Int, windowBits: Int32, format: String)
        throws(GRPCError) -> ByteBuffer
    {
        var stream = z_stream()
        guard inflateInit2_(&stream, windowBits, ZLIB_VERSION, Int32(MemoryLayout<z_stream>.size)) == Z_OK
        else {
            throw GRPCError(.internalError, "zlib cannot decompress", reach: .answered)
        }
        defer { inflateEnd(&stream) }
        var output = ByteBuffer()
        var status = Z_OK
        compressed.withUnsafeReadableBytes { input in
            stream.next_in = UnsafeMutablePointer(mutating: input.baseAddress?.assumingMemoryBound(to: UInt8.self))
            stream.avail_in = UInt32(input.count)
            while status == Z_OK, output.readableBytes <= limit {
                let made = output.writeWithUnsafeMutableBytes(minimumWritableBytes: chunk) { space in
                    let room = min(space.count, max(limit + 1 - stream.outputBytes, 1))
                    stream.next_out = space.baseAddress?.assumingMemoryBound(to: UInt8.self)
                    stream.avail_out = UInt32(room)
                    status = inflate(&stream, Z_NO_FLUSH)
                    return room - Int(stream.avail_out)
                }
                if made == 0, status == Z_OK { status = Z_BUF_ERROR }
            }
        }
        guard output.readableBytes <= limit else { throw MessageLimit.tooLarge("a decompressed message", limit: limit) }
        guard status == Z_STREAM_END, stream.avail_in == 0 else {
            throw GRPCError(.internalError, "a compressed message is not valid \(format)", reach: .answered)
        }
        return output
    }
}

extension z_stream {
    fileprivate var outputBytes: Int { Int(total_out) }
}
