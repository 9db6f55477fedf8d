import ApusPrimitives
import TestSupport
import Testing

@testable import ApusRedis

struct RESPTests {
    private static let samples: [(String, RedisValue)] = [
        ("+OK\r\n", .bytes("OK")), ("-ERR no\r\n", .error("ERR no")), (":-9223372036854775808\r\n", .integer(.min)),
        ("$0\r\n\r\n", .bytes("")), ("$4\r\na\r\nb\r\n", .bytes("a\r\nb")), ("$-1\r\n", .null), ("*-1\r\n", .null),
        ("_\r\n", .null), ("#t\r\n", .boolean(true)), (",-inf\r\n", .double(-.infinity)),
        (",1.5e3\r\n", .double(1_500)),
        ("(123456789012345678901234567890\r\n", .bytes("123456789012345678901234567890")),
        ("!5\r\nBAD x\r\n", .error("BAD x")), ("=6\r\ntxt:hi\r\n", .bytes("hi")), ("*0\r\n", .array([])),
        ("~1\r\n:+1\r\n", .array([.integer(1)])),
        ("%1\r\n+a\r\n*1\r\n*0\r\n", .map([.bytes("a"), .array([.array([])])])),
        ("*2\r\n|1\r\n+ttl\r\n:3\r\n:1\r\n:2\r\n", .array([.integer(1), .integer(2)])),
    ]

    private func decode(_ pieces: [[UInt8]], maxBytes: Int = 1_000) throws -> [RedisValue] {
        var (decoder, unread, values) = (RESPDecoder(maxBytes: maxBytes), [UInt8](), [RedisValue]())
        for piece in pieces {
            unread += piece
            var position = 0
            try unread.withUnsafeBytes {
                while let reply = try decoder.next(in: $0, at: &position) { values.append(reply.value) }
            }
            unread.removeFirst(position)
        }
        return values
    }

    @Test func `every type is read, wherever the bytes are split`() throws {
        let bytes = Self.samples.flatMap(\.0.utf8)
        for cut in 0...bytes.count {
            #expect(try decode([Array(bytes[..<cut]), Array(bytes[cut...])]) == Self.samples.map(\.1))
        }
        #expect(try decode(bytes.map { [$0] }) == Self.samples.map(\.1))
    }

    private static let rejected = [
        "HTTP/1.1 400", ":12a\r\n", ":9223372036854775808\r\n", "$1\r\nab\r\n", "$1001\r\n", "*99999999999\r\n",
        "+a\rb",
        String(repeating: "*1\r\n", count: 129), "*300\r\n" + String(repeating: ":1\r\n", count: 300),
        "+" + String(repeating: "a", count: 65_537),
    ]

    @Test(arguments: rejected.indices)
    func `what is not RESP, or too large, is rejected`(index: Int) {
        #expect(throws: RedisError.self) { try decode([Array(Self.rejected[index].utf8)]) }
    }

    @Test func `damaged replies never trap`() {
        var random = SeededRandom(seed: Search.seed(1))
        let intact = Self.samples.flatMap(\.0.utf8)
        for _ in 0..<Search.count(2_000, of: 500_000) {
            var bytes = Array(intact.dropFirst(.random(in: 0..<100, using: &random)))
            for _ in 0..<3 {
                bytes[.random(in: bytes.indices, using: &random)] = intact[.random(in: intact.indices, using: &random)]
            }
            #expect(((try? decode([bytes])) ?? []).count < bytes.count)
        }
    }

    @Test func `commands find their key, and say how long they block`() {
        // The slots of the cluster specification's examples, as CLUSTER KEYSLOT gives them.
        #expect(["123456789", "{user1000}.following", "user1000"].map(HashSlot.of(text:)) == [0x31C3, 3_443, 3_443])
        let commands = [
            RedisCommand("get", "k"), RedisCommand("EVAL", "return 1", 1, "k"), RedisCommand("OBJECT", "FREQ", "k"),
            RedisCommand("XREADGROUP", "GROUP", "streams", "block", "BLOCK", 250, "STREAMS", "k", ">"),
            RedisCommand("BLMPOP", 1.5, 1, "k", "LEFT"), RedisCommand("BLPOP", "k", 2),
        ]
        #expect(commands.allSatisfy { $0.slot == HashSlot.of(text: "k") })
        #expect(commands.map(\.blockingTime) == [nil, nil, nil, .milliseconds(250), .milliseconds(1_500), .seconds(2)])
        #expect(
            [RedisCommand("PING"), RedisCommand("EVAL", "return 1", 0, "k"), RedisCommand("GET")].allSatisfy {
                $0.slot == nil
            })
    }
}
