import ApusHTTP
import NIOCore

/// Repairs the responses of services that deviate from the syntax of HTTP/1.1.
///
/// A repaired head must still pass the strict parser, so a client only ever sees valid HTTP. To keep bytes from leaking
/// into another response, body framing headers are never repaired, and the connection is not reused after a repair.
struct ResponseRepair {
    private typealias Line = ArraySlice<UInt8>

    private(set) var wasNeeded: Bool = false
    /// The number of bytes that `headLength` has already searched for the blank line that ends the current head.
    private var scanned: Int = 0

    var hasScannedHead: Bool { scanned > 0 }

    /// Returns the length of the head in `input`, whose lines may end with LF or CR LF; nil if it is incomplete.
    mutating func headLength(in input: ByteBuffer) -> Int? {
        let start = max(1, scanned)
        scanned = input.readableBytes
        return input.withUnsafeReadableBytes { bytes in
            bytes.indices.dropFirst(start).first { index in
                guard bytes[index] == ASCII.lineFeed else { return false }
                let before = index > 1 && bytes[index - 1] == ASCII.carriageReturn ? index - 2 : index - 1
                return bytes[before] == ASCII.lineFeed
            }.map { $0 + 1 }
        }
    }

    /// Returns the head in strict syntax, or nil if it is ambiguous and so cannot be repaired safely.
    mutating func rewrite(_ head: ByteBuffer) -> ByteBuffer? {
        wasNeeded = true
        scanned = 0
        let lines: [Line] = Array(head.readableBytesView).split(separator: ASCII.lineFeed).map { line in
            line.dropLast(line.reversed().prefix { $0 == ASCII.carriageReturn }.count)
        }
        guard !lines.contains(where: { $0.contains(0) || $0.contains(ASCII.carriageReturn) }),
            let status = lines.first.flatMap(Self.statusLine), let fields = Self.fields(lines.dropFirst())
        else { return nil }
        var out = ByteBufferAllocator().buffer(capacity: 2 * head.readableBytes)
        for line in [status] + fields + [[]] {
            out.writeBytes(line.map { ASCII.isFieldValue($0) ? $0 : ASCII.space })
            out.writeStaticString("\r\n")
        }
        return out
    }

    /// Tolerates a bare LF as the line ending in a chunked body. Call it after the decoder `body` has thrown. If the
    /// rejected byte was LF, the decoder is fed CR LF instead. Returns whether decoding can continue.
    mutating func endChunkLine(of body: inout BodyDecoder, after input: ByteBuffer) -> Bool {
        var consumed = input
        consumed.moveReaderIndex(to: input.readerIndex - 1)
        guard consumed.readInteger(as: UInt8.self) == ASCII.lineFeed else { return false }
        wasNeeded = true
        var lineEnd = ByteBuffer(staticString: "\r\n")
        return (try? body.next(&lineEnd)) != nil
    }

    /// Rewrites a status line in strict syntax. The input may have any version, extra spaces, or a status like `403.1`.
    private static func statusLine(_ line: Line) -> [UInt8]? {
        let words = line.split(separator: ASCII.space, maxSplits: 2)
        guard words.count >= 2, line.starts(with: "HTTP/".utf8), words[0].contains(UInt8(ascii: ".")) else {
            return nil
        }
        let version = words[0].elementsEqual("HTTP/1.0".utf8) ? "HTTP/1.0 " : "HTTP/1.1 "
        let code = words[1].prefix { $0 != UInt8(ascii: ".") }
        let parts: [Line] = [Line(version.utf8), code, [ASCII.space], words.count > 2 ? words[2] : []]
        return Array(parts.joined())
    }

    /// Joins continuation lines, removes blanks before a colon, and drops invalid lines. Returns nil if a repair would
    /// be unsafe, for example in `Content-Length`.
    private static func fields(_ lines: ArraySlice<Line>) -> [[UInt8]]? {
        var fields: [[UInt8]] = []
        var last: FieldKind?
        for line in lines where !line.isEmpty {
            if line.prefix(1).allSatisfy(isBlank) {
                guard let last, !last.framesBody else { return nil }
                fields[fields.count - 1] += [ASCII.space] + Array(line.drop(while: isBlank))
                continue
            }
            last = nil
            // Skip a second status line, which Microsoft's IIS server sometimes sends among the headers.
            guard !line.starts(with: "HTTP/".utf8) else { continue }
            let written = line.prefix { $0 != ASCII.colon }
            let name = written.dropLast(written.reversed().prefix(while: isBlank).count)
            guard !name.isEmpty, name.allSatisfy({ $0 > ASCII.space && $0 != 0x7F }) else { return nil }
            let kind = name.withUnsafeBytes { FieldKind($0) }
            let hasValue = written.count < line.count
            guard !kind.framesBody || hasValue && name == written && line.allSatisfy(ASCII.isFieldValue) else {
                return nil
            }
            guard hasValue, name.allSatisfy(ASCII.isToken) else { continue }
            fields.append(Array(name) + Array(line[written.endIndex...]))
            last = kind
        }
        return fields
    }

    private static func isBlank(_ byte: UInt8) -> Bool { byte == ASCII.space || byte == ASCII.tab }
}

extension FieldKind {
    fileprivate var framesBody: Bool { self == .contentLength || self == .transferEncoding }
}
