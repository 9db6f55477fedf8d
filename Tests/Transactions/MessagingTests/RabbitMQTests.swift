import ApusMessaging
import ApusPrimitives
import ApusRabbitMQ
import Foundation
import TestSupport
import TestTiers
import Testing

/// These tests are in the conformance suite, because they disturb the server that it uses.
extension ConformanceTests {
    @Suite(.tags(.system)) struct RabbitMQTests {
        @Test func `operations that RabbitMQ does not support throw`() async throws {
            try await Engine.rabbitMQ.with(partitions: 1) { bench in
                let (broker, name) = (bench.broker, bench.topic.name)
                await expect(.unsupported, saying: "Outbox") {
                    try await broker.publish(
                        Message(""), to: name, options: .init(fencingToken: .init(lock: "l", number: 1)))
                }
                await expect(.unsupported, saying: "dead letters") { try await broker.peek(bench.group, limit: 1) }
                await expect(.conflict, saying: "retention") {
                    try await broker.declare(Topic(name, partitions: 1, maxBytes: 5))
                }
                try await broker.declare(Topic("unread"))
                await expect(.notFound, saying: "no group") { try await broker.publish(Message(""), to: "unread") }
            }
        }

        @Test func `a key waits for a retry only as long as the server lets a consumer hold it`() async throws {
            let longTimeout = try await RabbitMQBroker(url: RabbitServer.shared().url + "?consumer_timeout=7200000")
            try await Engine.rabbitMQ.with(partitions: 1) { bench in
                let slow = ConsumerGroup("slow", topic: bench.topic.name, ackTimeout: .seconds(3600))
                await expect(.invalid, saying: "consumer_timeout=7200000") { try await bench.broker.declare(slow) }
                try await longTimeout.declare(slow)
                try await bench.publish("a1", "2")
                try await bench.consume { consumer in
                    let (held, later) = (try await consumer.next(2), Verdict.nack(delay: .seconds(86_400)))
                    await expect(.invalid, saying: "consumer_timeout") { try await consumer.settle(held, later) }
                    try await consumer.settle([held[1]], later)
                    try await consumer.settle([held[0]], .ack)
                }
                try await bench.publish("a3")
                #expect(try await bench.drain(1).texts == ["a3"])
            }
            await longTimeout.close()
        }

        @Test func `a wrong address, password or certificate is named, and the password is not`() async throws {
            let (server, closed) = try await (RabbitServer.shared(), freePorts(1)[0])
            let cases: [(String, MessagingError.Code, String)] = [
                ("http://127.0.0.1", .invalid, "amqp://"), (server.url + "?ssl=1", .invalid, "'ssl'"),
                ("amqp://guest:secret@127.0.0.1:\(server.port)", .permissionDenied, "Login was refused"),
                (server.url + "/none", .permissionDenied, "vhost none"),
                ("amqp://a:secret@127.0.0.1:\(closed)", .unavailable, "refused"),
                ("amqps://localhost:\(server.tlsPort)", .unavailable, "CERTIFICATE_VERIFY_FAILED"),
            ]
            for (url, code, words) in cases {
                let error = try await #require(throws: MessagingError.self) {
                    try await RabbitMQBroker(url: url).topics()
                }
                #expect(
                    error.code == code && error.message.contains(words) && !error.message.contains("secret"), "\(error)"
                )
            }
            let secure = try RabbitMQBroker(
                url: "amqps://localhost:\(server.tlsPort)/%2f?cacertfile=\(server.certificate)")
            try await secure.declare(Topic("secure"))
            await secure.close()
        }

        @Test func `during a memory alarm publishers wait or fail, and consumers continue`() async throws {
            let server = try await RabbitServer.shared()
            try await Engine.rabbitMQ.with(partitions: 1) { bench in
                try await bench.publish("a1")
                try await server.control("set_vm_memory_high_watermark absolute 1")
                async let waiting: Void = bench.publish("a2")
                try await eventually {
                    do {
                        try await bench.broker.publish([], to: bench.topic.name, options: .init(whenBusy: .refuse))
                        return false
                    } catch let error as MessagingError where error.code == .overloaded {
                        return error.message.contains("low on memory")
                    }
                }
                try await bench.consume { consumer in
                    #expect(try await consumer.next(1, .ack).texts == ["a1"])
                    try await server.control("set_vm_memory_high_watermark 0.4")
                    #expect(try await consumer.next(1, .ack).texts == ["a2"])
                }
                try await waiting
            }
        }

        @Test func `a server that falls silent is noticed, and used again when it is back`() async throws {
            let server = try await RabbitServer.shared()
            try await Engine.rabbitMQ.with(partitions: 1) { bench in
                let broker = try RabbitMQBroker(url: server.url + "?heartbeat=1", logger: .quiet)
                func publish(_ text: String) async throws -> PublishReceipt {
                    try await broker.publish(Message(text), to: bench.topic.name)
                }
                try await eventually { (try? await publish("before")) != nil }
                try await server.signal("STOP")
                await expect(.unavailable) { try await publish("during") }
                try await server.signal("CONT")
                try await eventually { (try? await publish("after")) != nil }
                await broker.close()
            }
        }

        @Test func `a foreign consumer's rejects are dead letters, and a foreign producer's headers arrive`()
            async throws
        {
            try await Engine.rabbitMQ.with(partitions: 1) { bench in
                let script = """
                    import decimal
                    headers = {"a": [1], "d": decimal.Decimal("1.5"), "e": None, "n": -7, "o": {"p": 1}, "t": True, "z": b"bytes"}
                    channel.basic_publish("\(bench.topic.name)", "any.key", b"x", pika.BasicProperties(headers=headers, priority=1, correlation_id="c"))
                    channel.basic_reject(next(channel.consume("\(bench.topic.name):g:0"))[0].delivery_tag, requeue=False)
                    """
                try await RabbitServer.shared().pika(script)
                let headers = [
                    "n": "-7", "t": "true", "z": "bytes", "correlation-id": "c", Message.reasonHeader: "rejected",
                ]
                #expect(try await bench.deadLetters(1) == [Message(id: "", body: [120], headers: headers)])
            }
        }

        @Test func `the count of returns that RabbitMQ adds since 4.3 is read, and is no header of the message`()
            async throws
        {
            try await Engine.rabbitMQ.with(partitions: 1) { bench in
                let properties = "pika.BasicProperties(headers={'x-acquired-count': 1})"
                try await RabbitServer.shared().pika(
                    "channel.basic_publish('\(bench.topic.name)', '0', b'x', \(properties))")
                let delivery = try await bench.drain(1)[0]
                #expect(delivery.attempt == 2 && delivery.message.headers == [:])
            }
        }

        @Test func `a message that was only prefetched, however often, still reaches a handler`() async throws {
            try await Engine.rabbitMQ.with(partitions: 1, attempts: 2) { bench in
                try await bench.publish("a1")
                for _ in 0..<7 {
                    try await eventually { try await bench.status.lag == 1 }
                    try await bench.consume { _ in try await eventually { try await bench.status.lag == 0 } }
                }
                #expect(try await bench.drain(1).texts == ["a1"])
            }
        }

        @Test func `a foreign message beyond the limits is a dead letter, and others are replayed past it`()
            async throws
        {
            try await Engine.rabbitMQ.with(partitions: 1) { bench in
                try await RabbitServer.shared().pika(
                    "channel.basic_publish('\(bench.topic.name)', '0', bytes(2_000_000))")
                try await bench.consume { consumer in
                    try await eventually { try await bench.status.deadLetters == 1 }
                    try await bench.publish("1")
                    try await consumer.next(1, .reject(reason: "not yet"))
                }
                try await eventually { try await bench.status.deadLetters == 2 }
                await expect(.tooLarge, saying: "maxBodyBytes") {
                    try await bench.broker.replayDeadLetters(of: bench.group)
                }
                #expect(try await bench.drain(1).texts == ["1"])
                try await eventually { try await bench.status.deadLetters == 1 }
            }
        }

        @Test func `the programs of the manual run, with pika at either end`() async throws {
            let (url, program, folder) = try await (
                RabbitServer.shared().url, BuiltProgram.url("messages").path, TemporaryDirectory()
            )
            let code = try PageSamples.blocks(of: "Examples/Messages/Messages.swift", from: "// begin", to: "// end")
            #expect(try PageSamples.missing(code, from: "docs/guides/transactions/messaging.md") == [])
            for place in [folder.path, url] {
                let example = try BackgroundProgram([program, place])
                try await example.wait(for: "order-1: placed")
                if place == url {
                    let script = try PageSamples.blocks(
                        of: "docs/guides/transactions/messaging.md", from: "```python", to: "```")[0]
                    #expect(
                        try await ForeignProgram([
                            "timeout", "120", "python3", "-Wignore::DeprecationWarning", "-", url,
                        ]).run(input: script)
                            == "order-1 placed\n")
                    try await example.wait(for: "order-2: placed in Python")
                }
                #expect(try await example.end() == 0)
            }
        }
    }
}
