import ApusPrimitives

/// An incremental decoder of RESP2 and RESP3. Source: redis.io, "Redis serialization protocol specification".
struct RESPDecoder {
    /// An aggregate that waits for elements.
    private struct Open {
        let type: UInt8
        let count: Int
        var elements: [RedisValue] = []
    }

    static let maxDepth = 128
    static let maxLineBytes = 65_536

    private let maxBytes: Int
    private var open: [Open] = []
    private var bytesSoFar = 0
    /// The part of an incomplete line that has been searched for its end, so that no byte is searched twice.
    private var scannedLineBytes = 0

    init(maxBytes: Int) { self.maxBytes = maxBytes }

    /// Returns the next reply, or nil if it is incomplete. Either way, `position` moves past the consumed bytes.
    mutating func next(in input: UnsafeRawBufferPointer, at position: inout Int) throws(RedisError)
        -> (value: RedisValue, isPush: Bool)?
    {
        while position < input.count {
            let (type, start) = (input[position], position + 1)
            var end = start + scannedLineBytes
            while end < input.count, input[end] != UInt8(ascii: "\r") { end += 1 }
            guard Self.types.contains(type), end - start <= Self.maxLineBytes else {
                throw Self.garbage(input, position)
            }
            scannedLineBytes = end + 1 < input.count ? 0 : end - start
            guard end + 1 < input.count else { return nil }
            guard input[end + 1] == UInt8(ascii: "\n") else { throw Self.garbage(input, position) }
            let line = UnsafeRawBufferPointer(rebasing: input[start..<end])
            var (next, value) = (end + 2, RedisValue?.none)
            switch Unicode.Scalar(type) {
            case "$", "=", "!":
                let length = try size(line)
                guard length >= 0 else {
                    value = .null
                    break
                }
                guard next + length + 2 <= input.count else { return nil }
                guard input[next + length] == UInt8(ascii: "\r") else { throw Self.garbage(input, next + length) }
                // A verbatim string begins with its format, as in "txt:".
                let content = input[next..<next + length].dropFirst(type == UInt8(ascii: "=") ? 4 : 0)
                let bytes = Bytes(Array(UnsafeRawBufferPointer(rebasing: content)))
                value = type == UInt8(ascii: "!") ? .error(bytes.text) : .bytes(bytes)
                next += length + 2
            case "*", "~", ">", "%", "|":
                value = try begin(type, count: size(line))
            default:
                value = try Self.simple(type, line)
            }
            bytesSoFar += next - position
            position = next
            guard bytesSoFar <= maxBytes else { throw tooLarge }
            if let reply = close(with: value) {
                bytesSoFar = 0
                return reply
            }
        }
        return nil
    }

    private static let types = Array("$+:*-_%>,#~=!(|".utf8)
    private static let ok = RedisValue.bytes("OK")

    private var tooLarge: RedisError {
        RedisError(.unexpectedReply, "a reply has more than maxReplyBytes (\(maxBytes))")
    }

    private static func simple(_ type: UInt8, _ line: UnsafeRawBufferPointer) throws(RedisError) -> RedisValue {
        switch Unicode.Scalar(type) {
        case ":": return .integer(try integer(line))
        case "-": return .error(String(decoding: line, as: UTF8.self))
        case "_": return .null
        case "#": return .boolean(line.first == UInt8(ascii: "t"))
        case ",":
            guard let number = Double(String(decoding: line, as: UTF8.self)) else { throw garbage(line, 0) }
            return .double(number)
        default:
            let isOK = line.count == 2 && line[0] == UInt8(ascii: "O") && line[1] == UInt8(ascii: "K")
            return isOK ? ok : .bytes(Bytes(Array(line)))
        }
    }

    private mutating func begin(_ type: UInt8, count: Int) throws(RedisError) -> RedisValue? {
        guard count >= 0 else { return .null }
        guard open.count < Self.maxDepth else {
            throw RedisError(.unexpectedReply, "a reply is nested more than \(Self.maxDepth) deep")
        }
        let hasPairs = type == UInt8(ascii: "%") || type == UInt8(ascii: "|")
        open.append(Open(type: type, count: hasPairs ? 2 * count : count))
        open[open.count - 1].elements.reserveCapacity(min(count, 1_024))
        return nil
    }

    /// Adds an element, and closes the aggregates that are complete by it.
    private mutating func close(with element: consuming RedisValue?) -> (value: RedisValue, isPush: Bool)? {
        var (value, isPush) = (element, false)
        while !open.isEmpty {
            let last = open.count - 1
            if let element = value.take() { open[last].elements.append(element) }
            guard open[last].elements.count == open[last].count else { return nil }
            let done = open.removeLast()
            // Attributes annotate the value that follows them, and are ignored.
            guard done.type != UInt8(ascii: "|") else { return nil }
            value = done.type == UInt8(ascii: "%") ? .map(done.elements) : .array(done.elements)
            isPush = done.type == UInt8(ascii: ">")
        }
        return value.map { ($0, isPush) }
    }

    private func size(_ line: UnsafeRawBufferPointer) throws(RedisError) -> Int {
        let size = try Self.integer(line)
        guard size <= min(maxBytes, .max / 4) else { throw tooLarge }
        return Int(size)
    }

    private static func integer(_ line: UnsafeRawBufferPointer) throws(RedisError) -> Int64 {
        let isNegative = line.first == UInt8(ascii: "-")
        let digits = line.dropFirst(isNegative || line.first == UInt8(ascii: "+") ? 1 : 0)
        guard (1...19).contains(digits.count) else { throw garbage(line, 0) }
        var magnitude: UInt64 = 0
        for digit in digits {
            guard digit &- 48 < 10 else { throw garbage(line, 0) }
            magnitude = magnitude &* 10 &+ UInt64(digit &- 48)
        }
        guard magnitude <= UInt64(Int64.max) + (isNegative ? 1 : 0) else { throw garbage(line, 0) }
        return Int64(truncatingIfNeeded: isNegative ? 0 &- magnitude : magnitude)
    }

    private static func garbage(_ input: UnsafeRawBufferPointer, _ position: Int) -> RedisError {
        let sample = String(decoding: input[position...].prefix(40), as: UTF8.self)
        return RedisError(.unexpectedReply, "the server does not speak RESP: it sent \(sample.debugDescription)")
    }
}
