import ApusMessaging
import ApusPrimitives
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(5))) struct SubscriberTests {
    @Test(arguments: Engine.replayable)
    func `a batch handler gets all that is ready, and only its failures come again`(engine: Engine) async throws {
        try await engine.with { bench in
            let calls = Locked([[String]]())
            let subscriber = Subscriber(bench.group, on: bench.broker, maxBatchSize: 10, logger: .quiet) { batch in
                calls.withLock { $0.append(batch.texts) }
                var failures: [Int: any Error] = [:]
                for (index, delivery) in batch.enumerated() where delivery.attempt == 1 {
                    if delivery.message.text == "b1" { failures[index] = CancellationError() }
                    if delivery.message.text == "c1" { failures[index] = PoisonMessage("not JSON") }
                }
                return failures
            }
            try await bench.publish("a1", "b1", "c1", "d1", "b2")
            try await beside(subscriber.run) {
                // RabbitMQ can still report a lag of 0 just after the publication.
                try await eventually { calls.withLock { $0.count } >= 3 }
                try await eventually { try await bench.status.lag == 0 }
            }
            #expect(calls.withLock { $0 } == [["a1", "b1", "c1", "d1"], ["b1"], ["b2"]])
            #expect(try await bench.deadLetters(1).map(\.text) == ["c1"])
        }
    }

    @Test(arguments: [1, 2])
    func `a message that fails whole batches makes no dead letters of the others`(attempts: Int) async throws {
        try await Engine.embedded.with(attempts: attempts) { bench in
            let done = Locked([String]())
            let subscriber = Subscriber(bench.group, on: bench.broker, maxBatchSize: 10, logger: .quiet) { batch in
                if batch.texts.contains("b1") { throw PoisonMessage("not JSON") }
                done.withLock { $0 += batch.texts }
                return [:]
            }
            try await bench.publish("a1", "b1", "c1")
            try await beside(subscriber.run) { try await eventually { try await bench.status.lag == 0 } }
            #expect(done.withLock { $0.sorted() } == ["a1", "c1"])
            #expect(try await bench.deadLetters(1).map(\.text) == ["b1"])
        }
    }
}
