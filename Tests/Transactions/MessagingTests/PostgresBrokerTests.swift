import ApusMessaging
import ApusPostgres
import ApusPrimitives
import ApusResilience
import ApusSQL
import Foundation
import Logging
import TestSupport
import TestTiers
import Testing

@testable import ApusPostgresBroker

@Suite(.serialized, .tags(.system), .timeLimit(.minutes(10))) struct PostgresBrokerTests {
    private let group = ConsumerGroup(
        "g", topic: "t", retry: RetryPolicy(maxAttempts: 100, baseDelay: .milliseconds(20)), ackTimeout: .seconds(600))

    private func with(
        partitions: Int = 1, at url: String? = nil,
        _ body: (BrokerBench, PostgresDatabase, BrokerSchema) async throws -> Void
    ) async throws {
        let shared = try await PostgresServer.shared.url()
        let schema = BrokerSchema(url: url ?? shared)
        try await schema.with { broker, database in
            let topic = Topic("t", partitions: partitions)
            try await broker.declare(topic)
            try await broker.declare(group)
            try await body(BrokerBench(broker: broker, topic: topic, group: group), database, schema)
        }
    }

    private func number(_ query: SQLQuery, in database: PostgresDatabase) async throws -> Int {
        try await database.query(query)[0].decode(at: 0)
    }

    @Test func `another process takes over from a dead one, with its attempts, retry times and delays`() async throws {
        try await with { bench, database, schema in
            try await bench.publish("a1", "a2", "b1", "b2", "c1")
            try await bench.broker.publish(Message("d1").delayed(by: .seconds(1)), to: "t")
            try await bench.consume(credit: 3) { consumer in
                let held = try await consumer.next(3)
                try await consumer.settle([held[1]], .nack(delay: .seconds(3_600)))
                try await consumer.settle([held[2]], .ack)
                database.close()
            }
            try await schema.with { other, _ in
                let got = try await other.withConsumer(of: group, credit: 10) { try await $0.next(3, .ack) }
                #expect(got.map { "\($0.message.text) \($0.attempt)" }.sorted() == ["a1 2", "a2 1", "d1 1"])
                #expect(try await other.peek(group, limit: 10).texts == ["b1", "b2"])
            }
        }
    }

    @Test func `a former owner can neither acknowledge, reject nor deliver`() async throws {
        try await with { bench, database, _ in
            try await bench.publish("a1", "a2", "b1")
            try await bench.consume { consumer in
                let held = try await consumer.next(2)
                try await database.execute("INSERT INTO apus_broker_members VALUES (\(Int.max), 'other', 't g')")
                // Until its next heartbeat, the process would consider the new owner dead.
                try await bench.consume { _ in }
                try await database.execute("UPDATE apus_broker_progress SET owner = 'other', version = version + 1")
                try await consumer.settle([held[1]], .reject(reason: "late"))
                try await consumer.settle([held[0]], .ack)
                try await consumer.expectNothing()
            }
            let status = try await bench.status
            #expect(status.lag == 3 && status.deadLetters == 0)
        }
    }

    @Test func `processes share the partitions, keep keys in order, and pass on what they cannot read`() async throws {
        try await with(partitions: 4) { bench, _, schema in
            let (seen, workers) = (Locked([String?: [Int]]()), Locked(Set<Bool>()))
            func subscriber(on broker: any MessageBroker, isNew: Bool) -> Subscriber {
                Subscriber(group, on: broker, logger: .quiet) { delivery in
                    let number = try #require(Int(delivery.message.text))
                    if number >= 1_000, !isNew { throw UnreadableMessage("new case") }
                    workers.withLock { _ = $0.insert(isNew) }
                    seen.withLock { $0[delivery.message.key, default: []].append(number) }
                }
            }
            func publish(_ number: Int) async throws {
                try await bench.broker.publish((0..<16).map { Message("\(number)", key: "k\($0)") }, to: "t")
            }
            try await schema.with { other, _ in
                try await beside(subscriber(on: bench.broker, isNew: false).run) {
                    try await beside(subscriber(on: other, isNew: true).run) {
                        var round = 0
                        try await eventually {
                            round = min(round + 1, 999)
                            try await publish(round)
                            return workers.withLock { $0.count } == 2
                        }
                        for number in 1_000...1_002 { try await publish(number) }
                        try await eventually { try await bench.status.lag == 0 }
                    }
                }
            }
            #expect(seen.withLock { $0.count == 16 && $0.values.allSatisfy { $0 == $0.sorted() && $0.last == 1_002 } })
        }
    }

    @Test func `retention that has found no change notices later messages, their end and their expiry`() async throws {
        try await with { bench, database, _ in
            let broker = try #require(bench.broker as? PostgresBroker)
            let retention = Retention(broker: broker)
            /// Returns the group's status after enough rounds to have read a change, and to skip further ones.
            func settle(_ topic: String) async throws -> TopicStatus.Group? {
                for _ in 0..<4 { _ = try await retention.apply() }
                return try await retention.apply().first { $0.name == topic }?.groups.first
            }
            let empty = try await settle("t")
            #expect(empty?.lag == 0)
            try await bench.publish("1")
            let waiting = try await settle("t")
            #expect(waiting?.lag == 1)
            _ = try await bench.drain(1)
            _ = try await settle("t")
            let stored = try await number("SELECT count(*) FROM apus_broker_log", in: database)
            #expect(stored == 0)

            try await broker.declare(Topic("brief", partitions: 1, maxAge: .seconds(1)))
            try await broker.declare(ConsumerGroup("g", topic: "brief"))
            try await broker.publish(Message("old"), to: "brief")
            try await eventually { try await settle("brief")?.deadLetters == 1 }
        }
    }

    @Test func `retention deletes only what all groups have finished`() async throws {
        try await with { bench, database, _ in
            let slow = ConsumerGroup("slow", topic: "t")
            try await bench.publish("1")
            try await bench.broker.declare(slow)
            try await bench.publish("2")
            _ = try await bench.drain(2)
            try await beside(try #require(bench.broker as? PostgresBroker).run) {
                try await eventually { try await number("SELECT count(*) FROM apus_broker_log", in: database) < 2 }
            }
            #expect(try await bench.drain(1, of: slow).texts == ["2"])
        }
    }

    @Test func `a batch takes few transactions, and idle groups take none of their own`() async throws {
        let server = try await PostgresServer.shared
        let pooler = try await PgBouncer(before: server, ["stats_users = postgres"])
        defer { pooler.stop() }
        func transactions() async throws -> Int {
            let rows = try await server.sql("\\pset tuples_only off\nSHOW STATS", at: pooler.url("pgbouncer"))
                .split(separator: "\n").map { $0.split(separator: "|") }
            let column = try #require(rows[0].firstIndex(of: "total_xact_count"))
            return try #require(rows.first { $0[0] == "postgres" }.flatMap { Int($0[column]) })
        }
        /// Returns the transactions of `body` beyond the four polls and the heartbeat of each second.
        func extra(_ body: () async throws -> Void) async throws -> Int {
            let start = Date()
            let before = try await transactions()
            try await body()
            return try await transactions() - before - Int((-start.timeIntervalSinceNow * 5).rounded(.up))
        }
        try await with(partitions: 4, at: pooler.url()) { bench, _, _ in
            func join(_ count: Int, _ body: () async throws -> Void) async throws {
                guard count > 0 else { return try await body() }
                try await bench.broker.declare(Topic("idle\(count)"))
                let idle = ConsumerGroup("g", topic: "idle\(count)")
                try await bench.broker.declare(idle)
                try await bench.broker.withConsumer(of: idle, credit: 1) { _ in try await join(count - 1, body) }
            }
            try await join(8) {
                try await bench.consume(credit: 200) { consumer in
                    let cost = try await extra {
                        try await bench.broker.publish((0..<200).map { Message("\($0)") }, to: "t")
                        let all = try await consumer.next(200)
                        try await withThrowingDiscardingTaskGroup { tasks in
                            for delivery in all { tasks.addTask { try await consumer.settle([delivery], .ack) } }
                        }
                    }
                    // Both bounds leave room for the setup of a further connection.
                    #expect(cost <= 80)
                    #expect(try await extra { _ = try await consumer.receive(within: .seconds(2)) } <= 30)
                }
            }
        }
    }

    @Test func `an outage advises a retry, and costs no attempt`() async throws {
        let server = try await PostgresServer(["fsync = off"])
        try await with(at: server.url()) { bench, _, _ in
            try await bench.publish("a1", "b1")
            try await bench.consume { consumer in
                let held = try await consumer.next(2)
                try await server.stop()
                await expect(.unavailable) { try await bench.publish("c1") }
                await expect(.unavailable) { try await consumer.settle([held[0]], .ack) }
            }
            try await server.start()
            var got: [Delivery] = []
            try await eventually {
                got = (try? await bench.drain(1)) ?? []
                return !got.isEmpty
            }
            #expect(got.texts == ["b1"] && got[0].attempt == 1)
        }
    }
}
