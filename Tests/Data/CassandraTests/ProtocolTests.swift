import ApusPrimitives
import ApusResilience
import Foundation
import NIOCore
import TestSupport
import Testing

@testable import ApusCassandra

/// The parts that need no server.
@Suite struct ProtocolTests {
    /// Rows with a tracing id, a warning, a payload, a paging state and nested types; a prepared statement; errors; an event.
    private static let replies: [[UInt8]] = {
        func text(_ text: String) -> [UInt8] { [0, UInt8(text.utf8.count)] + text.utf8 }
        func numbers(_ numbers: UInt8...) -> [UInt8] { numbers.flatMap { [0, 0, 0, $0] } }
        func frame(_ opcode: UInt8, flags: UInt8 = 0, _ parts: [UInt8]...) -> [UInt8] {
            let body = parts.flatMap { $0 }
            return [0x84, flags, 0, 1, opcode] + numbers(UInt8(body.count)) + body
        }
        let table = text("k") + text("t")
        return [
            frame(
                8, flags: 0x0E, [UInt8](repeating: 9, count: 16), [0, 1], text("large"), [0, 1], text("p"), numbers(0),
                numbers(2, 3, 3, 1), [7], table, text("m"), [0, 0x21, 0, 0x0D, 0, 0x31, 0, 2, 0, 9, 0, 6], text("u"),
                [0, 0x30], table, [0, 2], text("a"), [0, 0x15], text("b"), [0, 0x0C], text("e"), [0, 9], numbers(1),
                numbers(21, 1, 1), [0x61], numbers(8, 4, 5), numbers(7, 3), [2, 4, 6], numbers(0)),
            frame(8, numbers(4), text("id"), numbers(1, 1, 1), [0, 0], table, text("k"), [0, 9], numbers(4, 0)),
            frame(0, [0, 0, 0x11, 0], text("late"), [0, 4], numbers(1, 2), text("SIMPLE")),
            frame(0, [0, 0, 0x25, 0], text("unknown"), text("id")),
            frame(12, text("SCHEMA_CHANGE"), text("CREATED"), text("KEYSPACE"), text("k")),
        ]
    }()

    @Test func `a reply is read however it is split, with all that may precede its body`() throws {
        var (input, frames) = (ByteBuffer(), [CQLFrame]())
        for byte in Self.replies.joined() {
            input.writeInteger(byte)
            if let (_, frame) = try CQLFrame.take(from: &input, maxBytes: 255) { frames.append(frame) }
        }
        try #require(frames.count == Self.replies.count)
        let result = try CQLResponse(frames[0]).result()
        let expected: [CQLValue] = [
            .map([.init(.text("a"), .tuple([.integer(5), .null]))]),
            .userType(["a": .duration(months: 1, days: 2, nanoseconds: 3), "b": .null]), .empty,
        ]
        #expect(result.rows.map(\.values) == [expected] && result.pagingState == [7] && result.warnings == ["large"])
        let late = #expect(throws: CassandraError.self) { try CQLResponse(frames[2]) }
        #expect(late?.description == "timeout: late (1 of 2 replicas for quorum); it may have happened")
    }

    @Test(arguments: Search.randomSeeds(1, of: 200))
    func `damaged replies are read or rejected, and never trap`(seed: UInt64) {
        var (random, read, rejected) = (SeededRandom(seed: seed), 0, 0)
        for round in 0..<20_000 {
            var bytes = Self.replies[round % 2 == 0 ? 0 : round / 2 % Self.replies.count]
            for _ in 0...random.next() % 3 {
                let place = Int.random(in: bytes.indices, using: &random)
                switch random.next() % 5 {
                case 0: bytes.remove(at: place)
                case 1: bytes.insert(contentsOf: [0x7F, 0xFF, 0xFF, 0xFF], at: place)
                case 2: bytes[place] = 0xFF
                case 3: bytes[place] = UInt8(random.next() % 0x32)
                default: bytes[place] ^= 1 << (random.next() % 8)
                }
            }
            var input = ByteBuffer(bytes: bytes)
            if round % 8 != 0 { input.setInteger(Int32(bytes.count - 9), at: 5) }
            do {
                while let (_, frame) = try CQLFrame.take(from: &input, maxBytes: 1 << 20) {
                    if case .prepared(let prepared) = try CQLResponse(frame) {
                        _ = try BoundStatement(CQLStatement("", 1), prepared: prepared)
                    }
                    read += 1
                }
            } catch {
                rejected += 1
            }
        }
        #expect(read > 1_000 && rejected > 1_000)
    }

    @Test func `a reply that is too large or nests too deep is rejected`() async {
        var header = ByteBuffer(bytes: [0x84, 0, 0, 1, 8, 0, 0, 1, 0])
        await expectError(.unexpectedReply, mayHaveHappened: true, naming: "256 bytes") {
            try CQLFrame.take(from: &header, maxBytes: 255) as Any
        }
        var lists = CQLReader(ByteBuffer(bytes: Array(repeating: [0, 0x20], count: 100_000).joined()))
        await expectError(.unexpectedReply, mayHaveHappened: true, naming: "deep") { try CQLType(from: &lists) }
    }

    @Test func `a value that does not fit its column is rejected`() async {
        let cases: [(CQLValue, CQLType)] = [
            (.integer(128), .tinyint), (.integer(1 << 31), .int), (.text("é"), .ascii), (.text("1"), .int),
            (.double(1e39), .float), (.uuid(UUID()), .timeuuid), (.inet([1, 2, 3]), .inet),
            (.time(nanoseconds: -1), .time),
            (.duration(months: 1, days: -1, nanoseconds: 0), .duration), (.list([.null]), .list(.int)),
            (.list([.unset]), .list(.int)), (.tuple([.null]), .tuple([.int, .int])),
            (.userType(["b": .null]), .userType(name: "u", fields: [])),
            (Date(timeIntervalSince1970: .nan).cqlValue, .timestamp),
        ]
        for (value, type) in cases {
            var buffer = ByteBuffer()
            await expectError(.invalid) { try value.write(as: type, to: &buffer) }
        }
    }

    @Test func `values of Swift come back as they went, or not at all`() {
        func comesBack<Value: CQLConvertible & Equatable>(_ value: Value) -> Bool {
            Value(cql: value.cqlValue) == value
        }
        #expect(comesBack(Int128.min) && comesBack(Int8.max) && comesBack(Data([1])) && comesBack(UUID()))
        #expect(comesBack(["a": Set([1, 2])]) && comesBack([1, nil] as [Int?]) && comesBack(true) && comesBack(0.5))
        #expect(Int8(cql: .integer(128)) == nil && [Int](cql: .list([.text("")])) == nil && String(cql: .null) == nil)
        #expect(CQLVarint(UInt64.max).value == Int128(UInt64.max) && CQLVarint(UInt128.max).value == nil)
    }

    @Test func `the kind of a statement follows from its words outside of quotes and comments`() {
        let kinds: [String: StatementKind] = [
            " /* insert */ SeLeCt 1": .read, "-- x\nUSE k": .choiceOfKeyspace, "": .other, "/* select": .other,
            "UPDATE t SET v = 'it''s if' WHERE \"if\" = $$ if $$ AND diff = 1 // if": .other,
            "CREATE TABLE IF NOT EXISTS t": .other, "DELETE FROM t WHERE k='a'IF EXISTS": .conditional,
        ]
        for (text, kind) in kinds { #expect(StatementKind(text) == kind, "\(text)") }
        #expect(!CQLStatement("INSERT INTO t (k) VALUES (1) IF NOT EXISTS").idempotent().isIdempotent)
    }

    @Test func `a URL is read, and a bad one rejected without its password`() async throws {
        let address = try CassandraAddress("cassandras://ada:p%40:s@one,[::1]:7/shop?datacenter=b&ssl_server_name=db\n")
        #expect("\(address.seeds)" == "[one:9042, [::1]:7]" && address.login?.password == "p@:s")
        #expect(address.keyspace == "shop" && address.dataCenter == "b" && address.isSecure && address.discovers)
        let rests = [
            "", "h:0", "h:x", "h,", "h/a-b", "h/a/b", "h?x=1", "h?discover=no", "h?datacenter", "h?ssl_ca_certs=f",
            "h#",
        ]
        let urls = ["", "redis://h", "cassandra://secret@h", "cassandra://a:secret/@h", "cassandra://a:secret%@h"]
        for url in urls + rests.map({ "cassandra://a:secret@\($0)" }) {
            let error = await expectError(.invalid, naming: "not a URL") { try CassandraAddress(url) }
            #expect(error?.message.contains("secret") == false)
        }
        await expectError(.invalid, naming: "/no/file") { try patient("cassandras://127.0.0.1?ssl_ca_certs=/no/file") }
    }

    @Test func `timestamps never go back, and follow the nodes only where these agree`() {
        let (hour, noon): (Int64, Int64) = (3_600_000_000, 1_800_000_000_000_000)
        var clock = WriteClock()
        #expect(clock.set(to: noon + hour, leads: [-hour, -hour - 9], at: .zero) == -hour)
        #expect([clock.next(at: .zero), clock.next(at: .zero)] == [noon, noon + 1])
        clock.set(to: noon + hour, leads: [], at: .zero)
        #expect(clock.next(at: .zero + .seconds(1)) == noon + 1_000_000)
        #expect(clock.set(to: noon, leads: [hour, 0, hour], at: .zero + .seconds(1)) == 0)
        clock.follow(noon + hour, within: 5_000_000, at: .zero + .seconds(1))
        #expect(clock.next(at: .zero + .seconds(1)) == noon + 1_000_001)
    }

    @Test func `a heartbeat distinguishes a slow node from a dead one, and streams are not held for ever`() async throws
    {
        var settings = CassandraSettings()
        settings.maxStreams = 2
        var streams = CQLStreams(settings, at: .zero)
        func check(_ seconds: Int) -> CQLStreams.Health { streams.check(at: .zero + .seconds(seconds)) }
        _ = try await Waiter<CQLFrame>.wait { waiter in
            for _ in 0..<2 { _ = try? streams.append(.startup, for: waiter, at: .zero) }
            waiter.answer(.success(.startup))
        }
        #expect([check(0), check(1), check(2), check(3)] == [.fine, .asking, .probing, .fine])
        #expect(check(4) == .silent)
        streams.recordActivity(at: .zero + .seconds(12))
        #expect(try streams.finish(0) == nil)
        #expect([check(12), check(13)] == [.fine, .clogged])
        await expectError(.unexpectedReply, mayHaveHappened: true) { try streams.finish(3) as Any }
    }

    @Test func `probes keep a stalled connection, but not for ever`() {
        var streams = CQLStreams(CassandraSettings(), at: .zero)
        let asked = MonotonicTime.zero + .seconds(30)
        #expect(streams.check(at: asked) == .asking)
        for seconds in stride(from: 1, to: 30, by: 2) {
            #expect(streams.check(at: asked + .seconds(seconds)) == .probing)
            streams.confirm(at: asked + .seconds(seconds))
        }
        #expect(streams.check(at: asked + CQLStreams.maxStall) == .silent)
    }
}
