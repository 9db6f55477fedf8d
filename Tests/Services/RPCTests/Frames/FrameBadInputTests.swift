import ApusPrimitives
import ApusResilience
import NIOCore
import TestSupport
import Testing

@testable import ApusRPC

@Suite(.timeLimit(.minutes(2))) struct FrameBadInputTests {
    private struct Tree: Codable {
        var name: String
        var children: [Tree]
    }

    @Test func `a bad call gets its error, and the others on the connection continue`() async throws {
        let plant = RPCMethod<Tree, Int>("Test.Plant")
        let head = FrameCallHead("Test.Plant", on: .continuous)
        let bad: [(payload: ByteBuffer, status: Int, field: JSONValue?)] = [
            (try FrameBench.call(0, "Test.Nope", 1).payload, 501, "method"),
            (try FrameBench.call(0, "Test.Sum", 1).payload, 400, "method"),
            (try FrameBench.call(0, "Test.Plant", 1).payload, 422, "name"),
            (head.encoded(before: ByteBuffer(string: "\u{2}{\"name\":\"\"}")), 422, "children"),
            (head.encoded(before: ByteBuffer(string: "\u{2}" + String(repeating: "[", count: 900))), 400, nil),
            (head.encoded(before: ByteBuffer(bytes: [9])), 400, "format"),
            (ByteBuffer(bytes: [0, 200, 1]), 400, "method"),
            (ByteBuffer(repeating: 0, count: 300_000), 413, nil),
        ]
        try await FrameBench.run(changing: { $0.maxMessageBytes = 1_000 }, adding: { $0.on(plant) { _ in 0 } }) {
            bench, _ in
            let connection = try await RawConnection.connect(port: bench.port)
            let frames = zip(bad, 2...).map { Frame(.call, $1, $0.payload) }
            try await connection.send(
                FrameBench.bytes([FrameBench.call(1, "Test.Wait", 7)] + frames + [FrameBench.call(99, "Test.Wait", 7)]))
            for (frame, expected) in zip(frames, bad) {
                let problem = try await connection.end(of: frame.call).problem
                #expect(
                    problem.status == expected.status && problem.extensions["field"] == expected.field, "\(problem)")
            }
            bench.gate.send()
            for call: UInt64 in [1, 99] {
                #expect(try await FrameValue(bytes: connection.end(of: call).payload).decode(Int.self) == 7)
            }
        }
    }

    @Test(arguments: [
        (Array("GET / HTTP/1.1\r\n\r\n".utf8), "preface"), (Frame.preface + Array(repeating: 99, count: 13), "kind 99"),
        (FrameBench.bytes([Frame(.call, 2), Frame(.call, 2)]), "follows"),
        (FrameBench.bytes([Frame(.hello, 1)]), "hello"),
    ])
    func `input that is not frames ends the connection with the reason`(bytes: [UInt8], reason: String) async throws {
        try await FrameBench.run { bench, _ in
            let connection = try await RawConnection.connect(port: bench.port)
            try await connection.send(bytes)
            #expect(try await connection.end(of: 0).problem.detail?.contains(reason) == true)
            try await connection.waitUntilClosed()
        }
    }

    @Test func `a client that ignores its credit is rejected`() async throws {
        try await FrameBench.run(changing: { $0.maxCalls = 1 }) { bench, _ in
            let connection = try await RawConnection.connect(port: bench.port)
            let open = Frame(.open, 1, FrameCallHead("Test.Sum", on: .continuous).encoded())
            let values = Array(repeating: Frame(.value, 1, try FrameValue.encode(1)), count: 257)
            try await connection.send(FrameBench.bytes([open, FrameBench.call(2, "Test.Double", 1)] + values))
            #expect(try await connection.end(of: 1).problem.detail == "Call 1 sent a value without credit.")
            #expect(try await connection.end(of: 2).problem.status == 429)
        }
    }

    @Test func `a frame that never ends does not keep its connection`() async throws {
        try await FrameBench.run(changing: { $0.idleTimeout = .milliseconds(50) }) { bench, _ in
            let connection = try await RawConnection.connect(port: bench.port)
            try? await connection.send(FrameBench.bytes([FrameBench.call(1, "Test.Double", 1)]).dropLast())
            try await connection.waitUntilClosed()
        }
    }

    @Test func `a caller that stops reading is disconnected`() async throws {
        try await FrameBench.run(changing: { $0.stalledOutputTimeout = .milliseconds(100) }) { bench, client in
            let connection = try await RawConnection.connect(port: bench.port, reads: false)
            try await connection.send(FrameBench.bytes([FrameBench.call(1, "Test.Wait", 1)]))
            try await bench.untilWaiting(1)
            let calls = FrameBench.bytes(try (2...32).map { try FrameBench.call($0, "Test.Fill", 1 << 20) })
            try await connection.send(Array(calls.dropFirst(Frame.preface.count)))
            try await bench.untilWaiting(0)
            #expect(try await client.call(FrameBench.double, 2) == 4)
            await connection.close()
        }
    }

    @Test func `a response that is too long fails only its call`() async throws {
        try await FrameBench.run(changing: { $0.maxMessageBytes = 1_000 }) { _, client in
            let problem = await #expect(throws: Problem.self) { try await client.call(FrameBench.fill, 1_000) }
            #expect(problem?.status == 502)
            let longest = try await client.call(FrameBench.fill, 999)
            #expect(longest.count == 999)
        }
    }

    @Test(arguments: Search.seeds(4, of: 1...2_000))
    func `damaged frames parse the same however they are split, within the memory limit`(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let whole = FrameBench.bytes([
            try FrameBench.call(1, "Test.Plant", Tree(name: "oak", children: [Tree(name: "é", children: [])])),
            try FrameBench.call(2, "Test.Plant", ["name": "ash", "children": []] as JSONValue),
            Frame(Problem.conflict("no"), for: 3), Frame(.cancel, 1),
        ])
        for _ in 0..<500 {
            var bytes = whole
            for _ in 0..<Int.random(in: 1...3, using: &random) {
                let place = Int.random(in: bytes.indices, using: &random)
                let count = Int.random(in: 0..<4, using: &random) > 0 ? 1 : Int.random(in: 0...20, using: &random)
                bytes.replaceSubrange(place...place, with: (0..<count).map { _ in random.next() })
            }
            let items = read(bytes, in: bytes.count)
            #expect(items == read(bytes, in: .random(in: 5...40, using: &random)))
            for case .frame(let frame)? in items {
                var rest = frame.payload
                if frame.kind == .failure { #expect(frame.problem.status >= 400) }
                do {
                    _ = try FrameCallHead(reading: &rest)
                    _ = try FrameValue(bytes: rest).decode(Tree.self)
                } catch let problem as Problem where problem.status < 500 {}
            }
        }
    }

    /// Nil stands for an error.
    private func read(_ bytes: [UInt8], in pieces: Int) -> [FrameParser.Item?] {
        var (parser, items) = (FrameParser(maxBytes: 120, expectsPreface: true), [FrameParser.Item?]())
        for start in stride(from: 0, to: bytes.count, by: pieces) {
            parser.append(ByteBuffer(bytes: bytes[start...].prefix(pieces)))
            do { while let item = try parser.next() { items.append(item) } } catch { return items + [nil] }
            if parser.heldBytes >= Frame.headerBytes + 120 { Issue.record("\(parser.heldBytes) bytes are held") }
        }
        return items
    }
}
