import ApusMessaging
import ApusRabbitMQ
import TestSupport
import TestTiers
import Testing

/// These tests are in the conformance suite, because they delete the catalog of the server that it uses.
extension ConformanceTests {
    @Suite(.tags(.system)) struct RabbitTopologyTests {
        private static let deleteStream = "channel.queue_delete('apus:catalog')\n"
        private static let deleteCopy = "channel.queue_delete('apus:catalog:copy')\n"
        private static let emptyStream =
            deleteStream + "channel.queue_declare('apus:catalog', durable=True, arguments={'x-queue-type': 'stream'})\n"

        @Test(arguments: [deleteStream, emptyStream])
        func `a lost stream is restored from the copy, and the copy from the stream`(loss: String) async throws {
            let server = try await RabbitServer.shared()
            try await Engine.rabbitMQ.with(partitions: 1) { bench in
                for damage in [loss, Self.deleteCopy, Self.deleteStream] {
                    try await server.pika(damage)
                    try await eventually {
                        try await server.withBroker {
                            try? await $0.publish([], to: bench.topic.name, options: .init(onlyGroup: "g"))
                        } != nil
                    }
                }
            }
        }

        @Test func `a running process restores a catalog that is lost with its copy`() async throws {
            let server = try await RabbitServer.shared()
            try await Engine.rabbitMQ.with(partitions: 1) { bench in
                try await server.pika(Self.deleteStream + Self.deleteCopy)
                try await bench.broker.declare(bench.group)
                try await server.withBroker { try await $0.publish(Message("1"), to: bench.topic.name) }
                #expect(try await bench.drain(1).texts == ["1"])
            }
        }

        @Test(arguments: ["", "::other-keys"])
        func `declaring one group restores a deleted exchange for all groups that have queues`(suffix: String)
            async throws
        {
            try await Engine.rabbitMQ.with(partitions: 1) { bench in
                let name = bench.topic.name
                let (other, retired) = (ConsumerGroup("other", topic: name), ConsumerGroup("old", topic: name))
                for group in [other, retired] { try await bench.broker.declare(group) }
                try await RabbitServer.shared().pika(
                    "channel.exchange_delete('\(name)\(suffix)'); channel.queue_delete('\(name):old:0')")
                try await bench.broker.declare(other)
                try await bench.publish("1")
                try await RabbitServer.shared().pika("channel.basic_publish('\(name)', 'any', b'2')")
                #expect(try await bench.drain(2).texts == ["1", "2"])
                await expect(.notFound) { try await bench.broker.status(of: retired) }
            }
        }

        @Test func `after a declaration, a deleted delay queue no longer lets messages through early`() async throws {
            try await Engine.rabbitMQ.with(partitions: 1) { bench in
                func publishLate() async throws {
                    try await bench.broker.publish(Message("late").delayed(by: .seconds(1000)), to: bench.topic.name)
                }
                let queue = "'\(bench.topic.name)::delay-819200ms'"
                try await publishLate()
                try await RabbitServer.shared().pika("channel.queue_delete(\(queue))")
                try await bench.broker.declare(bench.group)
                try await publishLate()
                try await RabbitServer.shared().pika("assert channel.basic_get(\(queue))[2] == b'late'")
            }
        }

        /// To the other members, a member on a lost node looks like one that consumes nothing.
        @Test func `the share of a member that consumes nothing is adopted`() async throws {
            try await Engine.rabbitMQ.with { bench in
                #expect(try await bench.status.consumers == 0)
                let script = """
                    group = '\(bench.topic.name):g:'
                    channel.basic_consume(group + 'consumers', print)
                    while not all(channel.queue_declare(group + n, passive=True).method.consumer_count for n in '01'):
                        connection.sleep(0.1)
                    """
                let idle = Task { try await RabbitServer.shared().pika(script) }
                try await eventually { try await bench.status.consumers == 1 }
                try await bench.consume { _ in try await idle.value }
            }
        }

        /// The script repeats what `Examples/Messages` of the release declares for its group `mail`, and its catalog entries.
        @Test func `the queues, catalog and messages of the previous release keep working`() async throws {
            let server = try await RabbitServer.shared()
            try await server.pika(
                Self.emptyStream + Self.deleteCopy + """
                    def topic(name):
                        channel.exchange_declare(name + '::other-keys', 'fanout', durable=True)
                        channel.exchange_declare(name, 'direct', durable=True, arguments={'alternate-exchange': name + '::other-keys'})
                    def group(topic, name, partitions, arguments):
                        arguments |= {'x-queue-type': 'quorum', 'x-overflow': 'reject-publish', 'x-single-active-consumer': True, 'x-delivery-limit': 2**31 - 1}
                        channel.queue_declare(f'{topic}:{name}:members', arguments={'x-expires': 60000})
                        for n in range(partitions):
                            channel.queue_declare(f'{topic}:{name}:{n}', durable=True, arguments=arguments)
                            channel.queue_declare(f'{topic}:{name}:{n}:owner', arguments={'x-expires': 60000})
                            for key in str(n), f'{name}:{n}': channel.queue_bind(f'{topic}:{name}:{n}', topic, key)
                        channel.queue_bind(f'{topic}:{name}:0', topic + '::other-keys', '')
                    topic('legacy')
                    topic('legacy:mail:dead')
                    group('legacy:mail:dead', 'replay', 1, {})
                    group('legacy', 'mail', 4, {'x-dead-letter-exchange': 'legacy:mail:dead', 'x-dead-letter-strategy': 'at-least-once', 'x-message-ttl': 604800000})
                    channel.confirm_delivery()
                    for kind, body in [('topic', '0c6c656761637908028080c892ff83930200'), ('group', '086d61696c0c6c656761637980b09dc2df010a80a8d6b907000000000000004080b09dc2df01086e6f6e65')]:
                        channel.basic_publish('', 'apus:catalog', bytes.fromhex(body), pika.BasicProperties(message_id=kind))
                    channel.basic_publish('legacy', '3', b'old', pika.BasicProperties(message_id='1', headers={'apus-key': 'k'}))
                    """)
            try await server.withBroker { broker in
                let group = ConsumerGroup("mail", topic: "legacy")
                let bench = BrokerBench(broker: broker, topic: Topic("legacy"), group: group)
                #expect(
                    try await bench.drain(1).map(\.message) == [Message(id: "1", key: "k", body: Array("old".utf8))])
                await expect(.conflict, saying: "4 partitions") {
                    try await broker.declare(Topic("legacy", partitions: 2))
                }
                try await broker.declare(bench.topic)
                try await broker.declare(group)
                try await bench.publish("new")
                #expect(try await bench.drain(1).texts == ["new"])
            }
        }
    }
}

extension RabbitServer {
    /// Runs `body` with a new client, which has nothing cached.
    @discardableResult
    func withBroker<Value>(_ body: (RabbitMQBroker) async throws -> Value) async throws -> Value {
        let broker = try RabbitMQBroker(url: url, logger: .quiet)
        let value = try await body(broker)
        await broker.close()
        return value
    }
}
