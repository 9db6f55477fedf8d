import ApusMessaging
import ApusPrimitives
import Logging
import TestSupport
import TestTiers
import Testing

@Suite(.serialized, .timeLimit(.minutes(10))) struct SequenceTests {
    @Test(.tags(.engines), arguments: Engine.inTier)
    func `a subscriber handles a key in order, and only the message at fault becomes a dead letter`(engine: Engine)
        async throws
    {
        try await engine.with { bench in
            let texts = (0..<200).map { "\($0)" }
            let handled = Locked<[String]>([])
            let handle: @Sendable ([Delivery]) throws -> Void = { deliveries in
                guard !deliveries.texts.contains("77") else { throw PoisonMessage("it is bad") }
                handled.withLock { $0 += deliveries.texts }
            }
            var subscriber = Subscriber(bench.group, on: bench.broker, logger: .quiet) { try handle([$0]) }
            subscriber.sequenceHandler = { deliveries in
                let part = Array(deliveries.prefix(20))
                try handle(part)
                return part.count
            }
            try await bench.broker.publish(texts.map { Message($0, key: "a") }, to: bench.topic.name)
            try await beside(subscriber.run) {
                // RabbitMQ can still report a lag of 0 just after the publication.
                try await eventually { handled.withLock { $0.count } >= texts.count - 1 }
                try await eventually { try await bench.status.lag == 0 }
            }
            #expect(handled.withLock { $0 } == texts.filter { $0 != "77" })
            #expect(try await bench.deadLetters(1).map(\.text) == ["77"])
        }
    }
}
