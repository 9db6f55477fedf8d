import ApusPrimitives
import ApusRedis
import TestSupport
import TestTiers
import Testing

/// On every deployment, in both protocols.
@Suite(.tags(.system), .serialized) struct CommandTests {
    @Test(arguments: RedisVariant.all) func `keys and collections have the same types everywhere`(wire: RedisVariant)
        async throws
    {
        try await wire.run { redis, k in
            let (binary, large) = (Bytes((0...255).map(UInt8.init)), Bytes([UInt8](repeating: 13, count: 3 << 20)))
            #expect(try await redis.set(k + "a", to: binary, ttl: .seconds(600), if: .absent))
            #expect(try await !redis.set(k + "a", to: "again", if: .absent))
            try await redis.set(k + String(repeating: "é", count: 1 << 19), to: large)
            #expect(try await redis.get(k + String(repeating: "é", count: 1 << 19)) == large)
            #expect(try await redis.get([k + "a", k + "b"]) == [binary, nil])
            #expect(try await redis.timeToLive(of: k + "a") ?? .zero > .seconds(60))
            #expect(try await redis.increment(k + "n", by: -3) == -3)
            #expect(try await redis.expire(k + "n", after: .seconds(600)))
            try await redis.hashSet(k + "h", ["x": "1", "y": "2"])
            #expect(try await redis.hashDelete(k + "h", fields: ["y", "z"]) == 1)
            #expect(try await redis.hashGetAll(k + "h") == ["x": "1"])
            #expect(try await redis.hashGet(k + "h", field: "y") == nil)
            try await redis.listAppend(k + "l", ["1", "2"])
            #expect(try await redis.listPopFirst(k + "l") == "1")
            #expect(try await redis.listRange(k + "l") == ["2"])
            try await redis.setAdd(k + "s", ["1", "2"])
            try await redis.setRemove(k + "s", ["1"])
            #expect(try await redis.setMembers(k + "s") == ["2"])
            #expect(try await redis.setContains(k + "s", "2"))
            for (member, score) in [("b", Double.infinity), ("a", 0.1)] {
                try await redis.sortedSetAdd(k + "z", Bytes(member), score: score)
            }
            #expect(try await redis.sortedSetRange(k + "z").map(\.score) == [0.1, .infinity])
            var found = Set<Bytes>()
            try await redis.scan(matching: k + "?") { found.formUnion($0) }
            #expect(found.count == 6)
            #expect(try await redis.delete([k + "a", k + "b", k + "z"]) == 2)
            #expect(try await !redis.exists(k + "a"))
            #expect(try await redis.sendToPrimaries(RedisCommand("PING")).count == (wire.kind == .cluster ? 3 : 1))
        }
    }

    @Test(arguments: RedisVariant.all) func `errors name their reason, and leave the connection usable`(
        wire: RedisVariant
    ) async throws {
        try await wire.run { redis, k in
            try await redis.listAppend(k, ["x"])
            await expectError("WRONGTYPE") { try await redis.get(k) as Any }
            await expectError("ERR") { try await redis.send("NO SUCH\r\nCOMMAND") }
            await expectError("unexpected reply") { try await redis.send("LLEN", k).elements() }
            for name in ["subscribe", "MULTI", "SELECT"] {
                await expectError("invalid") { try await redis.send(name, 1) }
            }
            await expectError("invalid") { try await redis.send("CLIENT", "reply", "OFF") }
            #expect(try await redis.send("LLEN", k).integer() == 1)
            redis.close()
            await expectError("closed") { try await redis.send("PING") }
        }
    }

    @Test(arguments: RedisVariant.all) func `concurrent callers get their own replies, also beside cancelled ones`(
        wire: RedisVariant
    )
        async throws
    {
        try await wire.run { redis, k in
            try await withThrowingDiscardingTaskGroup { group in
                for caller in 0..<50 {
                    group.addTask {
                        for count in 1...20 {
                            Task { try await redis.send("ECHO", "nobody waits") }.cancel()
                            let sum = try await redis.increment("\(k)\(caller)", by: Int64(caller))
                            #expect(sum == caller * count)
                        }
                    }
                }
            }
            let replies = try await redis.pipeline(
                (0..<50).map { RedisCommand("GET", "\(k)\($0)") } + [RedisCommand("LLEN", k + "1")])
            #expect(try replies.dropLast().map { try $0.integer() } == (0..<50).map { $0 * 20 })
            await expectError("WRONGTYPE") { try replies[50].get() }
        }
    }

    @Test(arguments: RedisVariant.all) func `a transaction runs whole or not at all`(wire: RedisVariant) async throws {
        try await wire.run { redis, k in
            let increment = RedisCommand("INCR", k)
            #expect(try await redis.transaction([increment, increment]) == [.integer(1), .integer(2)])
            await expectError("ERR") { try await redis.transaction([increment, RedisCommand("INCR")]) }
            for isDisturbed in [true, false] {
                let replies = try await redis.withConnection(for: k) { connection in
                    try await connection.send("WATCH", k)
                    if isDisturbed { try await redis.increment(k, by: 10) }
                    return try await connection.transaction([increment])
                }
                #expect(replies == (isDisturbed ? nil : [.integer(13)]))
            }
            // A connection that is left inside a transaction is not lent again.
            try await redis.withConnection(for: k) { _ = try await $0.send("MULTI") }
            #expect(try await redis.withConnection(for: k) { try await $0.send("GET", k) } == .bytes("13"))
        }
    }

    @Test(arguments: RedisVariant.all) func `a script is sent again to a server that has lost it`(wire: RedisVariant)
        async throws
    {
        try await wire.run { redis, k in
            let script = RedisScript("return redis.call('INCRBY', KEYS[1], ARGV[1])")
            for round in 1...3 {
                for key in 0..<5 {
                    #expect(
                        try await redis.evaluate(script, keys: ["\(k)\(key)"], arguments: [2])
                            == .integer(Int64(2 * round)))
                }
                if round == 2 { _ = try await redis.sendToPrimaries(RedisCommand("SCRIPT", "FLUSH")) }
            }
            await expectError("ERR") { try await redis.evaluate(RedisScript("return (")) }
            let rejecting = RedisScript("redis.call('INCR', KEYS[1]); return redis.error_reply('BUSY seat is taken')")
            await expectError("BUSY") { try await redis.evaluate(rejecting, keys: [k]) }
            #expect(try await redis.get(k) == "1")
        }
    }

    @Test(arguments: RedisVariant.all) func `a stream's group gets each entry, and a blocked reader holds up nobody`(
        wire: RedisVariant
    )
        async throws
    {
        try await wire.run { redis, k in
            #expect(
                try await [redis.streamCreateGroup(k, group: "g"), redis.streamCreateGroup(k, group: "g")] == [
                    true, false,
                ])
            #expect(try await redis.streamRead(k, waitingAtMost: .milliseconds(1)).isEmpty)
            async let first = redis.streamRead(k, group: "g", consumer: "dies", waitingAtMost: .seconds(60))
            async let popped = redis.listPopFirst(k + "l", waitingAtMost: .seconds(60))
            try await eventually { try await blocked(redis) == 2 }
            let id = try await redis.streamAdd(k, ["n": "1"], maxLength: 100)
            try await redis.listAppend(k + "l", ["x"])
            #expect(try await first.map(\.fields) == [["n": "1"]])
            #expect(try await popped == "x")
            try await eventually {
                try await redis.streamClaim(k, group: "g", consumer: "heir", idle: .milliseconds(1)).entries.map(\.id)
                    == [id]
            }
            #expect(try await redis.streamAcknowledge(k, group: "g", ids: [id]) == 1)
            #expect(try await redis.streamRead(k).map(\.id) == [id])

            let forEver = Task { try await redis.send("BLPOP", k + "l", 0) }
            try await eventually { try await blocked(redis) == 1 }
            forEver.cancel()
            try await eventually { try await blocked(redis) == 0 }
        }
    }

    @Test(arguments: RedisVariant.all) func `subscribers and trackers get all events, and notice a gap`(
        wire: RedisVariant
    ) async throws {
        try await wire.run { redis, k in
            let subscriber = try await Ear.listening {
                try await redis.subscribe(to: [k + "a", k + "b"], patterns: [k + "p*"], $0)
            }
            let tracker = try await Ear.listening { try await redis.track(prefixes: [k], $0) }
            for round in 1...2 {
                for name in ["a", "b", "p1", "p2", "p3"] {
                    try await redis.publish("hello", to: k + name)
                    try await redis.set(k + name, to: "x")
                    try await subscriber.wait(for: .message("hello", channel: k + name), times: round)
                    try await tracker.wait(for: .invalidated([Bytes(k + name)]), times: round)
                }
                _ = try await redis.sendToPrimaries(RedisCommand("CLIENT", "KILL", "TYPE", "pubsub"))
                _ = try await redis.sendToPrimaries(RedisCommand("CLIENT", "KILL", "TYPE", "normal"))
                for ear in [subscriber, tracker] { try await ear.wait(for: .listening, times: round + 1) }
            }
            #expect(subscriber.events.count { $0 == .interrupted } >= 2)
            _ = try await redis.sendToPrimaries(RedisCommand("FLUSHALL"))
            try await tracker.wait(for: .flushed)
        }
    }

    private func blocked(_ redis: RedisClient) async throws -> Int {
        try await redis.sendToPrimaries(RedisCommand("INFO", "clients")).reduce(0) {
            $0
                + (Int(
                    try $1.text().firstMatch(of: /\nblocked_clients:(\d+)/.matchingSemantics(.unicodeScalar))?.1 ?? "")
                    ?? 0)
        }
    }
}
