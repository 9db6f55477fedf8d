package import NIOCore

/// Splits a client's bytes into requests, within limits and without I/O. It must not be used after it throws.
///
/// The value of `Host` is for the server to check.
package struct RequestReader {
    package enum Part {
        /// A request begins; it is in `head`.
        case head
        case data(ByteBuffer)
        case end
    }

    package static let maxFields = 1000
    /// The allowance for the method, the version and the spaces in the request line.
    private static let requestLineSlack = 64

    /// The head of the current request; empty after its `end`.
    package private(set) var head = RequestHead()

    private let maxTargetBytes: Int
    private let maxHeaderBytes: Int
    private let maxBodyBytes: Int
    private var input = ByteBuffer()
    private var scanner = HeadScanner()
    /// Nil between requests.
    private var body: BodyDecoder?
    private var bodyBytes = 0

    /// - Parameter maxHeaderBytes: the limit on all field lines together.
    package init(maxTargetBytes: Int, maxHeaderBytes: Int, maxBodyBytes: Int) {
        self.maxTargetBytes = maxTargetBytes
        self.maxHeaderBytes = maxHeaderBytes
        self.maxBodyBytes = maxBodyBytes
    }

    /// The bytes that were appended and that `next` has not consumed.
    package var bufferedBytes: Int { input.readableBytes }

    package mutating func append(_ bytes: ByteBuffer) {
        guard input.readableBytes > 0 else { return input = bytes }
        input.discardReadBytes()
        input.writeImmutableBuffer(bytes)
    }

    /// Nil when more bytes are needed.
    package mutating func next() throws(RequestFault) -> Part? {
        // Drop our reference, because NIO reuses its read buffer only if nothing else holds it.
        defer { if input.readableBytes == 0, input.capacity > 0 { input = ByteBuffer() } }
        let part: BodyDecoder.Piece?
        do { part = try body?.next(&input) } catch { throw .malformedChunk }
        switch part {
        case nil: return try nextHead()
        case .more: return nil
        case .data(let data):
            bodyBytes += data.readableBytes
            guard bodyBytes <= maxBodyBytes else { throw .bodyTooLarge }
            return .data(data)
        case .end:
            body = nil
            head.reset()
            return .end
        }
    }

    private mutating func nextHead() throws(RequestFault) -> Part? {
        // Empty lines before a request are ignored (RFC 9112, 2.2).
        while let byte = input.getInteger(at: input.readerIndex, as: UInt8.self),
            byte == ASCII.carriageReturn || byte == ASCII.lineFeed
        {
            input.moveReaderIndex(forwardBy: 1)
        }
        guard let length = try scan(), let bytes = input.readSlice(length: length) else { return nil }
        scanner = HeadScanner()
        try head.parse(bytes, maxTargetBytes: maxTargetBytes, maxFields: Self.maxFields, checksHost: false)
        if case .bytes(let count) = head.body, count > maxBodyBytes { throw .bodyTooLarge }
        body = BodyDecoder(head.body)
        bodyBytes = 0
        return .head
    }

    /// Returns the length of the head once it is complete. An invalid or oversized head fails early.
    private mutating func scan() throws(RequestFault) -> Int? {
        guard let first = input.getInteger(at: input.readerIndex, as: UInt8.self) else { return nil }
        // This rejects a TLS handshake on a plaintext port, for example.
        guard ASCII.isToken(first) else { throw .malformedRequestLine }
        var length: Int?
        switch input.withUnsafeReadableBytes({ scanner.scan($0) }) {
        case .bareLineFeed: throw scanner.firstLineEnd == nil ? .malformedRequestLine : .malformedField
        case .complete(let count): length = count
        case .more: break
        }
        let seen = length ?? input.readableBytes
        // The last byte of an unfinished line may be its CR.
        let line = scanner.firstLineEnd ?? seen - 1
        guard line - Self.requestLineSlack <= maxTargetBytes else { throw .targetTooLong }
        // Four bytes are the end of the request line and the blank line.
        guard seen - line - 4 <= maxHeaderBytes else { throw .headTooLarge }
        return length
    }
}
