import NIOCore

/// Divides a stream into JSON texts, which follow each other with white space between them or without.
///
/// Broken ones end where that shows, at the latest at the end of a line within a string, so that what follows is read again.
struct JSONRPCFraming {
    enum Failure: Error, Equatable {
        case tooLong(limit: Int)
        /// What begins neither an object nor an array. The stream is another protocol, which might hold calls as well: a browser that was
        /// led here sends HTTP.
        case notJSONRPC
    }

    private let maxBytes: Int
    private var buffer = ByteBuffer()
    /// How much of the buffer was looked at.
    private var seen = 0
    /// What is open in those bytes.
    private var open: [UInt8] = []
    private var isInString = false
    private var isEscaped = false

    init(maxBytes: Int) {
        self.maxBytes = maxBytes
    }

    /// Whether a text has begun that has not ended.
    var isWithinText: Bool { !open.isEmpty }

    mutating func append(_ bytes: inout ByteBuffer) {
        if buffer.readableBytes == 0 { return swap(&buffer, &bytes) }
        buffer.discardReadBytes()
        buffer.writeBuffer(&bytes)
    }

    /// - Returns: nil when more must be received first.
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

    /// The length of the first text.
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
            // The closing brackets are two more than the opening ones.
            case UInt8(ascii: "{"), UInt8(ascii: "["): open.append(byte + 2)
            case UInt8(ascii: "}"), UInt8(ascii: "]"):
                guard open.popLast() == byte, !open.isEmpty else { return index - view.startIndex }
            default: break
            }
        }
        return nil
    }
}
