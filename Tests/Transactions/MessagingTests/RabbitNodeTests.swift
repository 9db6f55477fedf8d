import ApusMessaging
import ApusRabbitMQ
import TestSupport
import TestTiers
import Testing

/// Each step needs a node of the newest RabbitMQ, so they share two.
@Suite(.tags(.prove), .timeLimit(.minutes(15))) struct RabbitNodeTests {
    private let topic = Topic("orders", partitions: 2)
    private let group = ConsumerGroup("mail", topic: "orders")

    @Test func `imported definitions and a node that joined later both work with the defaults of 4.3`() async throws {
        let (seed, folder) = try await (RabbitServer(.newest), TemporaryDirectory())
        try await seed.withBroker(declareAndConsume)
        try await seed.control("export_definitions \(folder.file("all.json"))")
        // As on a fresh node, all queues then exist and are empty.
        try await seed.control("delete_vhost /")
        try await seed.control("import_definitions \(folder.file("all.json"))")
        try await eventually { try await seed.control("list_bindings source_name").contains("orders") }
        #expect(try await seed.withBroker { try await $0.topics() } == [])
        try await seed.withBroker(declareAndConsume)

        let late = try await RabbitServer(.newest, joining: seed)
        try await late.withBroker { broker in
            try await consume(on: broker)
            await expect(.conflict, saying: "2 partitions") { try await broker.declare(Topic("orders", partitions: 3)) }
            try await broker.declare(ConsumerGroup("mail", topic: "orders", ackTimeout: .seconds(7)))
        }
        try await withThrowingDiscardingTaskGroup { tasks in
            for (name, node) in [("a", late), ("b", late), ("c", seed)] {
                tasks.addTask { try await node.withBroker { try await $0.declare(Topic(name)) } }
            }
        }
        for node in [seed, late] {
            #expect(try await node.withBroker { try await $0.topics() }.map(\.name) == ["a", "b", "c", "orders"])
        }
    }

    private func declareAndConsume(on broker: RabbitMQBroker) async throws {
        try await broker.declare(topic)
        try await broker.declare(group)
        try await consume(on: broker)
    }

    private func consume(on broker: RabbitMQBroker) async throws {
        let bench = BrokerBench(broker: broker, topic: topic, group: group)
        try await bench.publish("a1", "a2")
        #expect(try await bench.drain(2).texts == ["a1", "a2"])
    }
}
