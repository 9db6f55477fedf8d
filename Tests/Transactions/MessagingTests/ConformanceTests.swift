import ApusChannels
import ApusMessaging
import ApusPrimitives
import ApusResilience
import Foundation
import ServiceLifecycle
import TestSupport
import TestTiers
import Testing

/// The guarantees of every `MessageBroker`.
@Suite(.serialized, .timeLimit(.minutes(10))) struct ConformanceTests {
    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a message arrives as it was published, up to the largest`(engine: Engine) async throws {
        try await engine.with { bench in
            let messages = [
                Message(
                    key: "ü\0", body: [0, 255], headers: ["content-type": "a/b", "x-request-id": "ß", "reply-to": ""]),
                Message(key: "ü\0", body: []),
                Message(key: "ü\0", body: Array(repeating: 7, count: MessageLimits.maxBodyBytes)),
            ]
            #expect(try await bench.broker.publish(messages, to: bench.topic.name).durability >= .synced)
            try await bench.broker.publish([], to: bench.topic.name)
            let deliveries = try await bench.drain(3)
            #expect(deliveries.map(\.message).elementsEqual(messages))
            #expect(deliveries.allSatisfy { $0.attempt == 1 && $0.partition == bench.topic.partition(of: $0.message) })
        }
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `each group gets every message independently, and acks are permanent`(engine: Engine)
        async throws
    {
        try await engine.with { bench in
            let other = ConsumerGroup("other", topic: bench.topic.name)
            try await bench.broker.declare(other)
            try await bench.publish("a1", "a2", "a3")
            #expect(try await bench.drain(3, of: other).texts == ["a1", "a2", "a3"])
            try await eventually { try await bench.status.lag == 3 }
            #expect(try await bench.drain(3).texts == ["a1", "a2", "a3"])
            try await bench.publish("a4")
            #expect(try await bench.drain(1).texts == ["a4"])
        }
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a key waits for its message, also after a nack, and other keys continue`(engine: Engine) async throws {
        try await engine.with(partitions: 1) { bench in
            try await bench.publish("a1", "a2", "b1", "b2")
            try await bench.consume { consumer in
                let first = try await consumer.next(2)
                #expect(first.texts == ["a1", "b1"])
                try await consumer.settle([first[1]], .ack)
                #expect(try await consumer.next(1, .ack).texts == ["b2"])
                let start = Date()
                try await consumer.settle([first[0]], .nack(delay: .milliseconds(300)))
                let rest = try await consumer.next(2, .ack)
                #expect(
                    rest.texts == ["a1", "a2"] && rest.map(\.attempt) == [2, 1] && start.timeIntervalSinceNow < -0.29)
            }
        }
    }

    // RabbitMQ cannot deliver past the messages that a consumer has prefetched.
    @Test(.tags(.engines), arguments: Engine.inTier.filter { $0 != .rabbitMQ && $0 != .rabbitCluster })
    func `the backlog of a failing key stays in the log, holds up no other key, and keeps its order`(engine: Engine)
        async throws
    {
        try await engine.with(partitions: 64) { bench in
            // The backlog of the key is larger than its share of any engine's read-ahead window.
            let partition = bench.topic.partition(of: Message("", key: "a"))
            let id = try #require(
                (0...).lazy.map { "\($0)" }.first { bench.topic.partition(of: Message("", id: $0)) == partition })
            let padding = ["padding": String(repeating: "p", count: 20_000)]
            let texts = (0..<30).map { "\($0)" }
            let messages = texts.flatMap {
                [Message(key: "a", body: Array($0.utf8), headers: padding), Message("", id: id)]
            }
            for start in stride(from: 0, to: messages.count, by: 10) {
                try await bench.broker.publish(Array(messages[start..<start + 10]), to: bench.topic.name)
            }
            try await bench.consume { consumer in
                var others = 0
                try await eventually {
                    let got = try await consumer.receive(within: .seconds(5)).filter { $0.message.key == nil }
                    try await consumer.settle(got, .ack)
                    others += got.count
                    return others == 30
                }
            }
            try await eventually { try await bench.status.lag == 30 }
            #expect(try await bench.broker.peek(bench.group, limit: 5).texts == Array(texts.prefix(5)))
            #expect(try await bench.drain(30).texts == texts)
            try await eventually { try await bench.status.lag == 0 }
        }
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a consumer holds no more than its credit, and a duplicate ack frees none`(engine: Engine) async throws {
        try await engine.with { bench in
            try await bench.publish("1", "2", "3", "4")
            try await bench.consume(credit: 2) { consumer in
                let held = try await consumer.next(2)
                try await consumer.expectNothing()
                try await consumer.settle([held[0], held[0]], .ack)
                try await consumer.next(1)
                try await consumer.expectNothing()
            }
        }
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a cancelled receive loses nothing`(engine: Engine) async throws {
        try await engine.with { bench in
            try await bench.broker.publish((0..<100).map { Message("\($0)", key: "k") }, to: bench.topic.name)
            try await bench.consume { consumer in
                for number in 0..<100 {
                    var got = try await consumer.receive(within: .microseconds(number * 10))
                    if got.isEmpty { got = try await consumer.next() }
                    #expect(got.texts == ["\(number)"] && got[0].attempt == 1)
                    try await consumer.settle(got, .ack)
                }
            }
        }
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `members share the work, and take over from one that has gone`(engine: Engine) async throws {
        try await engine.with { bench in
            try await bench.consume { survivor in
                let left = try await bench.consume(credit: 1) { doomed in
                    var held: [Delivery] = []
                    try await eventually {
                        try await bench.publish("1", "2", "3")
                        held = try await doomed.receive(within: .milliseconds(300))
                        return !held.isEmpty
                    }
                    try await eventually {
                        try await bench.publish("4", "5")
                        let own = try await survivor.receive(within: .milliseconds(300))
                        try await survivor.settle(own, .ack)
                        #expect(!own.contains { $0.message == held[0].message })
                        return !own.isEmpty
                    }
                    // RabbitMQ still counts a member on a lost node.
                    #expect(try await (2...(engine == .rabbitCluster ? 3 : 2)).contains(bench.status.consumers))
                    return held[0]
                }
                try await eventually {
                    let got = try await survivor.receive(within: .milliseconds(300))
                    try await survivor.settle(got, .ack)
                    return got.contains { $0.message == left.message && $0.attempt > 1 }
                }
            }
        }
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `keys stay in order and with one handler while subscribers come and go`(engine: Engine) async throws {
        try await engine.with(partitions: 4, attempts: 1000) { bench in
            let (last, failed) = (Locked([String?: Int]()), Locked(Set<Int>()))
            let subscriber = Subscriber(bench.group, on: bench.broker, concurrency: 4, logger: .quiet) { delivery in
                let number = try #require(Int(delivery.message.text))
                if number % 31 == 0, failed.withLock({ $0.insert(number).inserted }) { throw CancellationError() }
                last.withLock {
                    let before = $0[delivery.message.key] ?? number % 10 - 10
                    #expect(number <= before + 10)
                    $0[delivery.message.key] = max(before, number)
                }
            }
            try await bench.broker.publish((0..<1200).map { Message("\($0)", key: "\($0 % 10)") }, to: bench.topic.name)
            for goal in [100, 200, 700, 1190] {
                try await beside(subscriber.run) {
                    try await beside(subscriber.run) {
                        try await eventually { last.withLock { $0.values.count { $0 >= goal } == 10 } }
                    }
                }
            }
        }
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a delivery that is not settled in time comes again, and its late verdict is ignored`(engine: Engine)
        async throws
    {
        try await engine.with(attempts: 100, ackTimeout: .milliseconds(100)) { bench in
            try await bench.publish("a1", "a2")
            try await bench.consume { consumer in
                let late = try await consumer.next()
                #expect(try await consumer.next().map(\.attempt) == [2])
                try await consumer.settle(late, .ack)
                #expect(try await consumer.next().texts == ["a1"])
            }
        }
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `after its last attempt a message is a dead letter, which is replayed to its group alone`(engine: Engine)
        async throws
    {
        try await engine.with { bench in
            let other = ConsumerGroup("other", topic: bench.topic.name)
            try await bench.publish("a1", "2")
            let failed = try await bench.consume { try await $0.next(6, .nack(reason: "no luck")) }
            #expect(failed.map(\.attempt).sorted() == [1, 1, 2, 2, 3, 3])
            let letters = try await bench.deadLetters(2)
            #expect(letters.allSatisfy { $0.headers == [Message.reasonHeader: "attempt 3: no luck"] })
            try await bench.broker.declare(other)
            let lag = try await bench.broker.status(of: other).lag
            try await eventually { try await bench.broker.replayDeadLetters(of: bench.group) == 2 }
            let again = try await bench.drain(2)
            #expect(Set(again.map(\.message)) == Set(failed.map(\.message)) && again.map(\.attempt) == [1, 1])
            #expect(try await bench.broker.status(of: other).lag == lag)
            try await eventually { try await bench.status.deadLetters == 0 }
        }
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a message that ends each consumer becomes a dead letter, and no other does`(engine: Engine)
        async throws
    {
        try await engine.with(partitions: 1) { bench in
            try await bench.publish("1", "p", "2", "p2")
            var done: Set<String> = []
            try await eventually {
                try await bench.consume { consumer in
                    while done.count < 3 {
                        let got = try await consumer.receive()
                        if got.texts.contains("p") { return }
                        try await consumer.settle(got, .ack)
                        done.formUnion(got.texts)
                    }
                }
                return done.count == 3
            }
            #expect(try await bench.deadLetters(1).map(\.text) == ["p"])
        }
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a subscriber rejects poison immediately, and a shutdown waits for its handlers`(engine: Engine)
        async throws
    {
        try await engine.with { bench in
            let (began, mayEnd) = (Signal<Void>(), Signal<Void>())
            let subscriber = Subscriber(bench.group, on: bench.broker, logger: .quiet) {
                if $0.message.text == "a1" { throw PoisonMessage("not JSON") }
                began.send()
                try await mayEnd.value
            }
            try await bench.publish("a1", "a2")
            let services = ServiceGroup(services: [subscriber], logger: .quiet)
            async let running: Void = services.run()
            try await began.value
            await services.triggerGracefulShutdown()
            #expect(try await bench.deadLetters(1)[0].headers[Message.reasonHeader] == "attempt 1: not JSON")
            mayEnd.send()
            try await running
            try await bench.publish("a3")
            #expect(try await bench.drain(1).texts == ["a3"])
        }
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a delayed message is not early, and a long delay holds up no short one`(engine: Engine) async throws {
        try await engine.with { bench in
            let (late, soon) = (Message("late", key: "k"), Message("soon", key: "k"))
            let due = soon.delayed(by: .milliseconds(500))
            try await bench.broker.publish([late.delayed(by: .seconds(365 * 86_400)), due], to: bench.topic.name)
            try await bench.consume { consumer in
                #expect(try await consumer.next(1, .ack).map(\.message) == [soon])
                #expect(try #require(due.notBefore).timeIntervalSinceNow < 0.01)
                try await consumer.expectNothing()
            }
        }
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `the limits of a topic drop no unfinished message`(engine: Engine) async throws {
        // The embedded log keeps old messages, which its own tests show on a manual clock.
        if !Engine.replayable.contains(engine) {
            try await engine.with(partitions: 1, maxAge: .milliseconds(50)) { bench in
                try await bench.publish("1", "2")
                try await eventually {
                    let status = try await bench.status
                    return status.lag == 0 && status.deadLetters == 2
                }
            }
        }
        try await engine.with(partitions: 1, maxBytes: 3000) { bench in
            try await eventually {
                do {
                    try await bench.publish(String(repeating: "0", count: 1000))
                    try #require(try await bench.status.expired == 0)
                    return false
                } catch let error as MessagingError {
                    return error.code == .full
                }
            }
        }
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a name may have a slash, and an umlaut in either spelling`(engine: Engine) async throws {
        try await engine.with { bench in
            try await bench.broker.declare(Topic("../gr\u{FC}n", partitions: 1))
            try await bench.broker.declare(ConsumerGroup("a\u{308}/b", topic: "../gru\u{308}n"))
            try await bench.broker.publish(Message("1").delayed(by: .milliseconds(90)), to: "../gru\u{308}n")
            #expect(try await bench.drain(1, of: ConsumerGroup("\u{E4}/b", topic: "../gr\u{FC}n")).texts == ["1"])
        }
    }

    @Test(.tags(.engines), arguments: Engine.inTier)
    func `invalid input is rejected with a clear error, and nothing is published`(engine: Engine) async throws {
        try await engine.with { bench in
            let (broker, name, good) = (bench.broker, bench.topic.name, Message("good", key: "a"))
            let wrong: [(Message, MessagingError.Code, String)] = [
                (Message(body: Array(Data(count: 100_000_000))), .tooLarge, "maxBodyBytes"),
                (Message("", key: String(repeating: "k", count: 256)), .tooLarge, "maxKeyBytes"),
                (Message(body: [], headers: ["a": String(repeating: "h", count: 40_000)]), .tooLarge, "maxHeaderBytes"),
                (Message(body: [], headers: ["apus-key": ""]), .invalid, "reserved"),
                (Message(body: [], notBefore: .distantFuture), .invalid, "maxDelay"),
            ]
            for (message, code, words) in wrong {
                await expect(code, saying: words) { try await broker.publish([good, message], to: name) }
            }
            await expect(.tooLarge, saying: "maxBatchBytes") {
                try await broker.publish(Array(repeating: good, count: 50_000), to: name)
            }
            await expect(.notFound, saying: "'none'") { try await broker.publish(good, to: "none") }
            await expect(.notFound, saying: "'none'") {
                try await broker.publish(good, to: name, options: .init(onlyGroup: "none"))
            }
            await expect(.notFound, saying: "'none'") { try await broker.declare(ConsumerGroup("g", topic: "none")) }
            await expect(.notFound, saying: "'none'") {
                try await bench.drain(1, of: ConsumerGroup("none", topic: name))
            }
            await expect(.conflict, saying: "2 partitions") { try await broker.declare(Topic(name, partitions: 3)) }
            await expect(.invalid, saying: "maxCredit") { try await bench.consume(credit: 0) { _ in } }
            for topic in [Topic(""), Topic("a b"), Topic("a:b"), Topic("a", partitions: 0), Topic("a", maxBytes: 0)] {
                await expect(.invalid) { try await broker.declare(topic) }
            }
            try await broker.declare(bench.topic)
            try await bench.publish("a1")
            #expect(try await bench.drain(1).texts == ["a1"])
        }
    }

    @Test(arguments: Engine.replayable)
    func `a group replays from an offset or a time, and a new one from the beginning`(engine: Engine) async throws {
        try await engine.with { bench in
            let broker = try #require(bench.broker as? any ReplayableBroker)
            for number in 0..<30 {
                let message = Message(key: "k", body: Array(repeating: 1, count: 500))
                #expect(try await broker.publish(message, to: bench.topic.name).offset == number)
            }
            let all = try await bench.drain(30)
            let starts: [(ReplayStart, [Delivery])] = [
                (.offset(21), Array(all[21...])), (.time(all[17].time), all.filter { $0.time >= all[17].time }),
                (.end, []), (.beginning, all),
            ]
            for (start, expected) in starts {
                try await broker.seek(bench.group, to: start)
                #expect(try await broker.peek(bench.group, limit: 3).map(\.offset) == expected.prefix(3).map(\.offset))
                #expect(try await bench.drain(expected.count).map(\.offset) == expected.map(\.offset))
            }
            await expect(.notFound, saying: "0 to 30") { try await broker.seek(bench.group, to: .offset(31)) }
            let late = ConsumerGroup("late", topic: bench.topic.name)
            try await broker.declare(late)
            #expect(try await bench.drain(30, of: late).map(\.offset) == all.map(\.offset))
        }
    }
}
