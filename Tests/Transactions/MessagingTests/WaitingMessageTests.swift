import ApusChannels
import ApusPrimitives
import ApusResilience
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusMessaging

extension ConformanceTests {
    @Test(.tags(.engines), arguments: Engine.inTier)
    func `an unreadable message costs its batch nothing, and holds up its key until its limit`(engine: Engine)
        async throws
    {
        try await engine.with(partitions: 1, attempts: 2) { bench in
            let done = Locked([String]())
            let attempts = Locked([Int]())
            let limit = Locked(Duration.seconds(3_600))
            let subscriber = Subscriber(bench.group, on: bench.broker, maxBatchSize: 10, logger: .quiet) { batch in
                attempts.withLock { $0 += batch.map(\.attempt) }
                if batch.texts.contains("a1") { throw UnreadableMessage("new case", maxWait: limit.withLock { $0 }) }
                done.withLock { $0 += batch.texts }
                return [:]
            }
            try await bench.publish("a1", "a2", "b1")
            try await beside(subscriber.run) {
                try await eventually { !done.withLock { $0.isEmpty } }
                try await eventually { attempts.withLock { $0.count } >= 6 }
                #expect(done.withLock { $0 } == ["b1"])
                limit.withLock { $0 = .milliseconds(100) }
                try await eventually { done.withLock { $0 } == ["b1", "a2"] }
            }
            #expect(attempts.withLock { Set($0) } == [1])
            let letter = try await bench.deadLetters(1)[0]
            #expect(letter.headers[Message.reasonHeader] == "attempt 1: no subscriber could read it in time: new case")
        }
    }

    /// Its first call hangs for a1 and b1, and fails for c1. Only the database of b1 responds.
    private func stallingSubscriber(_ group: ConsumerGroup, on broker: any MessageBroker, calls: Locked<[String]>)
        -> Subscriber
    {
        Subscriber(group, on: broker, logger: .quiet) { delivery in
            let isFirst = calls.withLock { calls in
                defer { calls.append(delivery.message.text) }
                return !calls.contains(delivery.message.text)
            }
            if isFirst, delivery.message.text == "c1" { throw CocoaError(.fileReadUnknown) }
            if isFirst { try await Signal<Void>().value }
        }.probing { if $0.text != "b1" { throw CocoaError(.fileReadUnknown) } }
    }

    @Test func `a handler that hangs uses an attempt only while its database responds`() async throws {
        try await Engine.embedded.with(attempts: 1) { bench in
            let calls = Locked([String]())
            let time = ManualTime()
            var group = bench.group
            group.ackTimeout = .milliseconds(100)
            var subscriber = stallingSubscriber(group, on: bench.broker, calls: calls)
            subscriber.waiting.time = time.ownedSource { nil }
            // A probe would time out if the clock moved during it. The subscriber sleeps only between its probes.
            func advance(by duration: Duration) async throws {
                try await eventually {
                    var isAsleep = false
                    time.advance(choosing: { now, waits in
                        isAsleep = waits.contains { !$0.isAlarm }
                        return isAsleep ? now + duration : now
                    })
                    return isAsleep
                }
            }
            try await beside(subscriber.run) {
                try await eventually { try await bench.status.consumers == 1 }
                // The broker is on the real clock, so it gets its long timeout back.
                try await bench.broker.declare(bench.group)
                try await bench.publish("a1", "b1", "c1")
                try await eventually { calls.withLock { $0.sorted() } == ["a1", "b1", "c1", "c1"] }
                try await eventually { try await bench.status.lag == 2 }

                // The postponement must come before the timeout, at which a broker counts the attempt.
                try await advance(by: .milliseconds(70))
                try await eventually { try await bench.status.lag == 1 }
                #expect(try await bench.status.deadLetters == 0)

                try await advance(by: .milliseconds(30))
                let letters = try await bench.deadLetters(1)
                #expect(letters.map(\.text) == ["b1"])
                #expect(calls.withLock { $0.sorted() } == ["a1", "a1", "b1", "c1", "c1"])
            }
        }
    }

    @Test(.tags(.prove)) func `a postponement reaches RabbitMQ before the timeout of a handler that hangs`()
        async throws
    {
        // The probe has a tenth of the timeout to respond, and the postponement a fifth to reach the broker.
        try await Engine.rabbitMQ.with(attempts: 1, ackTimeout: .seconds(40)) { bench in
            let calls = Locked([String]())
            let subscriber = stallingSubscriber(bench.group, on: bench.broker, calls: calls)
            try await bench.publish("a1", "b1", "c1")
            try await beside(subscriber.run) {
                try await eventually(within: .seconds(120)) {
                    calls.withLock { $0.sorted() } == ["a1", "a1", "b1", "c1", "c1"]
                }
                let letters = try await bench.deadLetters(1)
                #expect(letters.map(\.text) == ["b1"])
            }
        }
    }

    @Test func `a consumer that ends after a postponement has used an attempt, also after a restart`() async throws {
        let folder = try TemporaryDirectory()
        let group = ConsumerGroup("g", topic: "t")
        var attempts: [Int] = []
        for isFirst in [true, false] {
            let broker = try EmbeddedBroker(directory: folder.path, logger: .quiet)
            try await broker.declare(Topic("t"))
            try await broker.declare(group)
            if isFirst { try await broker.publish(Message("a1"), to: "t") }
            attempts += try await broker.withConsumer(of: group, credit: 1) { consumer in
                let postponed = isFirst ? try await consumer.next(1, .nack(delay: .zero, reason: "apus-outage: ")) : []
                return try await (postponed + consumer.next()).map(\.attempt)
            }
            await broker.close()
        }
        #expect(attempts == [1, 1, 2])
        withExtendedLifetime(folder) {}
    }
}
