import NIOCore

/// Splits a byte stream into frames. A frame longer than `maxBytes` is never buffered, so memory use is bounded.
struct FrameParser {
    enum Item: Equatable {
        case frame(Frame)
        /// An oversized frame. Its payload is skipped as it arrives, so that other calls can continue.
        case tooLong(Frame.Kind, call: UInt64)
    }

    private let maxBytes: Int
    private var preface: ArraySlice<UInt8>
    private var input = ByteBuffer()
    private var toSkip = 0

    init(maxBytes: Int, expectsPreface: Bool) {
        self.maxBytes = maxBytes
        preface = expectsPreface ? Frame.preface[...] : []
    }

    var heldBytes: Int { input.readableBytes }

    mutating func append(_ bytes: ByteBuffer) {
        if input.readableBytes == 0 {
            input = bytes
        } else {
            input.discardReadBytes()
            input.writeImmutableBuffer(bytes)
        }
    }

    /// Returns the next item, or nil if it needs more bytes. After it throws, the stream cannot be read further.
    mutating func next() throws(Problem) -> Item? {
        while let expected = preface.first {
            guard let byte = input.readInteger(as: UInt8.self) else { return nil }
            guard byte == expected else { throw .badRequest("Expected the preface of Apus frames, version 1.") }
            preface.removeFirst()
        }
        if toSkip > 0 {
            let count = min(toSkip, input.readableBytes)
            input.moveReaderIndex(forwardBy: count)
            toSkip -= count
        }
        let start = input.readerIndex
        guard let (length, number, call) = input.readMultipleIntegers(as: (UInt32, UInt8, UInt64).self) else {
            // Release the consumed buffer, because NIO reuses its read buffer only if nothing else references it.
            if input.readableBytes == 0 { input = ByteBuffer() }
            return nil
        }
        guard let kind = Frame.Kind(rawValue: number) else { throw .badRequest("Unknown frame kind \(number).") }
        guard length <= maxBytes else {
            toSkip = Int(length)
            return .tooLong(kind, call: call)
        }
        guard let payload = input.readSlice(length: Int(length)) else {
            input.moveReaderIndex(to: start)
            return nil
        }
        return .frame(Frame(kind, call, payload))
    }
}
