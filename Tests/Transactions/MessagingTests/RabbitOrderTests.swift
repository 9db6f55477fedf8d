import ApusMessaging
import ApusPrimitives
import TestSupport
import TestTiers
import Testing

@testable import ApusRabbitMQ

/// RabbitMQ accepts or rejects each message by itself. If a failed batch left a gap, its retry would arrive out of order.
@Suite(.serialized, .timeLimit(.minutes(15))) struct RabbitOrderTests {
    @Test(arguments: [(false, ["a1 b1 x1 x2", "a2 a3 b2"]), (true, ["a1 b1 x1 x2", "a2 b2", "a3"])])
    func `only a repeated key costs a further round trip`(mayBeFull: Bool, expected: [String]) {
        var waves = PublishWaves(mayBeFull: mayBeFull)
        for name in ["a1", "a2", "b1", "x1", "a3", "x2", "b2"] {
            let content = AMQPContent(Message(name), exchange: "t", routingKey: name)
            waves.append(content, key: name.hasPrefix("x") ? nil : String(name.prefix(1)))
        }
        #expect(waves.all.map { $0.map(\.routingKey).joined(separator: " ") } == expected)
    }

    @Test(.tags(.system)) func `a topic that is full now and then takes a prefix of each key`() async throws {
        try await Engine.rabbitMQ.with(partitions: 1, maxBytes: 200) { bench in
            try await expectPrefixes(in: bench) {
                for round in 0..<Search.count(1, of: 20) {
                    let messages = (0..<5_000).map { Message("\($0 / 100)", key: "k\(round)-\($0 % 100)") }
                    _ = try? await bench.broker.publish(messages, to: bench.topic.name)
                }
            }
        }
    }

    @Test(.tags(.system)) func `a group that is being declared gets a prefix of each key`() async throws {
        try await Engine.rabbitMQ.with { other in
            for round in 0..<Search.count(2, of: 20) {
                let topic = Topic("\(other.topic.name)-\(round)", partitions: 1)
                let bench = BrokerBench(
                    broker: other.broker, topic: topic, group: ConsumerGroup("g", topic: topic.name))
                try await bench.broker.declare(topic)
                async let declared: Void = bench.broker.declare(bench.group)
                for key in 0... {
                    do {
                        let messages = (0..<1_000).map { Message("\($0)", key: "k\(key)") }
                        try await bench.broker.publish(messages, to: topic.name)
                        break
                    } catch let error as MessagingError where error.code == .notFound && key < 100_000 {}
                }
                try await declared
                try await expectPrefixes(in: bench) {}
            }
        }
    }

    /// Consumes what `publish` sends, and what the topic has already.
    private func expectPrefixes(in bench: BrokerBench, _ publish: () async throws -> Void) async throws {
        let received = Locked<[String: [Int]]>([:])
        let subscriber = Subscriber(bench.group, on: bench.broker, logger: .quiet) { delivery in
            received.withLock { $0[delivery.message.key ?? "", default: []].append(Int(delivery.message.text) ?? -1) }
        }
        try await beside(subscriber.run) {
            try await publish()
            try await eventually { try await bench.status.lag == 0 && received.withLock { !$0.isEmpty } }
        }
        let keysWithGaps = received.withLock { $0 }.filter { $0.value != Array($0.value.indices) }.keys.sorted()
        #expect(keysWithGaps == [])
    }
}
