import ApusHTTP
import NIOCore
import Testing

@Suite struct RequestReaderTests {
    /// Returns the parts that the reader yields for `text` when it arrives in chunks of `size` bytes.
    private func transcript(_ text: String, size: Int) -> String {
        var reader = RequestReader(maxTargetBytes: 8, maxHeaderBytes: 40, maxBodyBytes: 5)
        var input = ByteBuffer(string: text)
        var seen = ""
        while input.readableBytes > 0, let piece = input.readSlice(length: min(size, input.readableBytes)) {
            reader.append(piece)
            do {
                while let part = try reader.next() {
                    switch part {
                    case .head: seen += "[\(reader.head.method.label) "
                    case .data(let bytes): seen += String(buffer: bytes)
                    case .end: seen += "]"
                    }
                }
            } catch {
                return seen + "\(error)"
            }
        }
        return seen
    }

    private static let chunked = "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n"
    private static let cases: [(String, String)] = [
        ("\r\nPUT /1234567 HTTP/1.0\r\nContent-Length: 5\r\n\r\nhello\r\nGET / HTTP/1.0\r\n\r\n", "[PUT hello][GET ]"),
        ("\(chunked)2\r\nhe\r\n3\r\nllo\r\n0\r\nA: b\r\n\r\n\(chunked)1\r\n!", "[POST hello][POST !"),
        ("\(chunked)5\r\nhello\r\n1\r\n!", "[POST hellobodyTooLarge"),
        ("\(chunked)0\r\nGET / HTTP/1.0\r\n\r\n", "[POST malformedChunk"),
        ("PUT / HTTP/1.0\r\nContent-Length: 6\r\n\r\n", "bodyTooLarge"),
        ("\(String(repeating: "M", count: 54)) /1234567 HTTP/1.0\r\n\r\n", "[other ]"),
        ("GET /12345678 HTTP/1.0\r\n\r\n", "targetTooLong"),
        ("GET / HTTP/1.0\r\nA: \(String(repeating: "b", count: 35))\r\n\r\n", "[GET ]"),
        ("GET / HTTP/1.0\r\nA: \(String(repeating: "b", count: 36))\r\n\r\n", "headTooLarge"),
        ("GET / HTTP/1.0\r\nA: b\n", "malformedField"), ("\u{16}\u{3}\u{1}", "malformedRequestLine"),
    ]

    @Test(arguments: cases)
    func `requests and limits are the same however the bytes arrive`(text: String, expected: String) {
        for size in 1...text.utf8.count { #expect(transcript(text, size: size) == expected) }
    }
}
