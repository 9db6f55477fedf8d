import ApusPrimitives
import NIOCore
import TestSupport
import Testing

@testable import ApusRPC

/// Where one JSON text of a stream ends and the next begins.
@Suite struct JSONRPCFramingTests {
    private func texts(_ stream: [UInt8], by step: Int, limit: Int = 1_000) throws -> [String] {
        var framing = JSONRPCFraming(maxBytes: limit)
        var texts: [String] = []
        for start in stride(from: 0, to: stream.count, by: step) {
            var bytes = ByteBuffer(bytes: stream[start..<min(start + step, stream.count)])
            framing.append(&bytes)
            while let text = try framing.next() { texts.append(String(decoding: text, as: UTF8.self)) }
        }
        return texts
    }

    @Test(arguments: [1, 2, 3, 7, 1_000])
    func `texts follow each other with newlines or without`(step: Int) throws {
        let sent = [#"{"a":"}\"]\\"}"#, "[1,[2]]", "{\n  \"b\" : { }\n}", "[]"]
        for separator in ["", "\n", " \r\n\t "] {
            #expect(try texts(Array(sent.joined(separator: separator).utf8), by: step) == sent)
        }
    }

    @Test(arguments: [1, 1_000])
    func `after a broken text the next one is read`(step: Int) throws {
        for broken in [#"{"a":"b, "c"]"#, #"{"a":"b\#n"#, #"["a}"#, "{]"] {
            let texts = try texts(Array((broken + "\n" + #"{"id":1}"#).utf8), by: step)
            #expect(texts.last == #"{"id":1}"#, "\(broken)")
        }
    }

    @Test func `another protocol is rejected`() {
        for text in ["GET / HTTP/1.1\r\n", "\u{16}\u{3}", "PRI * HTTP/2.0", "\"a\"", "1"] {
            #expect(throws: JSONRPCFraming.Failure.notJSONRPC) { try texts(Array(text.utf8), by: 100) }
        }
    }

    @Test func `a text has a bound, whether it ends or not`() throws {
        let text = Array(#"{"a":"\#(String(repeating: "b", count: 92))"}"#.utf8)
        #expect(text.count == 100)
        #expect(try texts(text, by: 10, limit: 100).count == 1)
        for step in [10, 1_000] {
            #expect(throws: JSONRPCFraming.Failure.tooLong(limit: 99)) { try texts(text, by: step, limit: 99) }
            #expect(throws: JSONRPCFraming.Failure.tooLong(limit: 50)) {
                try texts(Array(text.dropLast()), by: step, limit: 50)
            }
        }
    }

    /// A stream yields the same texts however it is split.
    @Test(arguments: Search.seeds(8, of: 1...4_000))
    func `chunk boundaries make no difference`(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        let examples = JSONRPCSpecificationTests.examples.map(\.request)
        for _ in 0..<100 {
            let stream = (0..<3).flatMap { _ in JSONDamage.bytes(examples, using: &random) }
            func outcome(_ step: Int) -> Result<[String], any Error> {
                Result { try texts(stream, by: step, limit: 10_000) }
            }
            #expect("\(outcome(.random(in: 1...50, using: &random)))" == "\(outcome(stream.count + 1))")
        }
    }
}
