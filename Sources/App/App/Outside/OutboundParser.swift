import ApusPrimitives

/// Splits the chunks of a body into lines and server-sent events. Each `next…` returns nil if it needs another chunk, or
/// if the body has ended.
struct OutboundParser {
    enum ParseError: Error {
        /// A line, an event or the collected body exceeds `maxBytes`.
        case tooLarge
        case endsWithinEvent
    }

    private static let lineFeed: UInt8 = UInt8(ascii: "\n")
    private static let carriageReturn: UInt8 = UInt8(ascii: "\r")
    private static let byteOrderMark: [UInt8] = [0xEF, 0xBB, 0xBF]

    private let maxBytes: Int
    private(set) var hasEnded: Bool = false
    private var buffer: [UInt8] = []
    /// The index of the first byte that has not been returned.
    private var start: Int = 0
    /// The number of bytes from `start` that are known to have no line break, so that a long line is searched only once.
    private var searched: Int = 0
    /// Whether a line feed that comes next belongs to the end of the previous line.
    private var isAfterCarriageReturn: Bool = false
    private var isFirstLine: Bool = true
    /// The data lines of the current event, each with a line feed.
    private var data: [UInt8] = []
    private var type: String = ""
    private var lastID: String?

    init(maxBytes: Int) { self.maxBytes = maxBytes }

    /// - Parameter chunk: nil at the end of the body.
    mutating func append(_ chunk: [UInt8]?) {
        buffer.removeFirst(exchange(&start, with: 0))
        buffer += chunk ?? []
        hasEnded = chunk == nil
    }

    mutating func nextChunk() -> [UInt8]? {
        skipLineFeed()
        return start < buffer.count ? take(upTo: buffer.count) : nil
    }

    /// Returns all bytes that are left, once the body has ended.
    mutating func rest() throws(ParseError) -> [UInt8]? {
        skipLineFeed()
        guard buffer.count - start <= maxBytes else { throw .tooLarge }
        return hasEnded ? nextChunk() : nil
    }

    /// Returns a line without its LF, CRLF or CR. The last line of the body needs none.
    mutating func nextLine() throws(ParseError) -> [UInt8]? {
        try nextWholeLine() ?? (hasEnded ? nextChunk() : nil)
    }

    /// Parses as in "Interpreting an event stream" of the HTML standard, which however drops an incomplete last event.
    mutating func nextEvent() throws(ParseError) -> OutboundStream.Event? {
        while let line = try nextWholeLine() {
            guard line.isEmpty else {
                try addField(line)
                continue
            }
            let type: String = exchange(&type, with: "")
            guard !data.isEmpty else { continue }
            let text: String = String(decoding: exchange(&data, with: []).dropLast(), as: UTF8.self)
            return OutboundStream.Event(type: type.isEmpty ? "message" : type, data: text, id: lastID)
        }
        if hasEnded, start < buffer.count || !data.isEmpty || !type.isEmpty { throw .endsWithinEvent }
        return nil
    }

    private mutating func addField(_ line: [UInt8]) throws(ParseError) {
        let name: ArraySlice<UInt8> = line.prefix { $0 != UInt8(ascii: ":") }
        var value: ArraySlice<UInt8> = line.dropFirst(name.count + 1)
        if value.first == UInt8(ascii: " ") { value.removeFirst() }
        switch String(decoding: name, as: UTF8.self) {
        case "data":
            guard value.count <= maxBytes - data.count else { throw .tooLarge }
            data += value
            data.append(Self.lineFeed)
        case "event": type = String(decoding: value, as: UTF8.self)
        case "id" where !value.contains(0): lastID = String(decoding: value, as: UTF8.self)
        default: break
        }
    }

    private mutating func nextWholeLine() throws(ParseError) -> [UInt8]? {
        skipLineFeed()
        let end: Int? = buffer[(start + searched)...].firstIndex { $0 == Self.lineFeed || $0 == Self.carriageReturn }
        searched = (end ?? buffer.count) - start
        guard searched <= maxBytes else { throw .tooLarge }
        guard let end else { return nil }
        var line: [UInt8] = take(upTo: end)
        isAfterCarriageReturn = buffer[end] == Self.carriageReturn
        start += 1
        if exchange(&isFirstLine, with: false), line.starts(with: Self.byteOrderMark) {
            line.removeFirst(Self.byteOrderMark.count)
        }
        return line
    }

    private mutating func skipLineFeed() {
        guard isAfterCarriageReturn, start < buffer.count else { return }
        isAfterCarriageReturn = false
        if buffer[start] == Self.lineFeed { start += 1 }
    }

    private mutating func take(upTo end: Int) -> [UInt8] {
        searched = 0
        return Array(buffer[exchange(&start, with: end)..<end])
    }
}
