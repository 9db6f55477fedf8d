import NIOCore

/// Splits a byte stream into JSON messages (top-level objects or arrays), with or without white space between them.
///
/// A mismatched bracket, or a newline inside a string, is treated as the end of the current message. This keeps a
/// malformed message from swallowing the messages that follow.
struct JSONRPCFraming {
    enum Failure: Error, Equatable {
        case tooLong(limit: Int)
        /// The next message does not start with `{` or `[`. Such input must not be skipped. Otherwise a malicious web
        /// page could send an HTTP request to this port, and the request's JSON body would run as a call.
        case notJSONRPC
    }

    private let maxBytes: Int
    private var buffer = ByteBuffer()
    private var seen = 0
    /// The stack of closing brackets that are still expected.
    private var open: [UInt8] = []
    private var isInString = false
    private var isEscaped = false

    init(maxBytes: Int) {
        self.maxBytes = maxBytes
    }

    var isWithinText: Bool { !open.isEmpty }

    mutating func append(_ bytes: inout ByteBuffer) {
        if buffer.readableBytes == 0 { return swap(&buffer, &bytes) }
        buffer.discardReadBytes()
        buffer.writeBuffer(&bytes)
    }

    mutating func next() throws(Failure) -> [UInt8]? {
        if open.isEmpty { try skipToStart() }
        guard let length = end() else {
            guard seen <= maxBytes else { throw .tooLong(limit: maxBytes) }
            return nil
        }
        guard length <= maxBytes else { throw .tooLong(limit: maxBytes) }
        (seen, isInString, isEscaped) = (0, false, false)
        open.removeAll(keepingCapacity: true)
        return buffer.readBytes(length: length)
    }

    private mutating func skipToStart() throws(Failure) {
        let blanks = buffer.readableBytesView.prefix { [0x20, 0x09, 0x0A, 0x0D].contains($0) }.count
        buffer.moveReaderIndex(forwardBy: blanks)
        guard let first = buffer.readableBytesView.first else { return }
        guard first == UInt8(ascii: "{") || first == UInt8(ascii: "[") else { throw .notJSONRPC }
    }

    private mutating func end() -> Int? {
        let view = buffer.readableBytesView
        var index = view.startIndex + seen
        defer { seen = index - view.startIndex }
        while index < view.endIndex {
            let byte = view[index]
            index += 1
            if isInString {
                switch byte {
                case 0x0A: return index - view.startIndex
                case _ where isEscaped: isEscaped = false
                case UInt8(ascii: "\\"): isEscaped = true
                case UInt8(ascii: "\""): isInString = false
                default: break
                }
                continue
            }
            switch byte {
            case UInt8(ascii: "\""): isInString = true
            // In ASCII, each closing bracket is its opening bracket plus two.
            case UInt8(ascii: "{"), UInt8(ascii: "["): open.append(byte + 2)
            case UInt8(ascii: "}"), UInt8(ascii: "]"):
                guard open.popLast() == byte, !open.isEmpty else { return index - view.startIndex }
            default: break
            }
        }
        return nil
    }
}
