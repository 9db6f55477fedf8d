import ApusChannels
import ApusObservability
import ApusPrimitives
import ApusResilience
public import Logging
public import ServiceLifecycle

/// Runs a handler for each message of a group: a return is an ack, and an error a nack. A `PoisonMessage` or another
/// permanent error, such as a `Problem` 404, makes it a dead letter immediately.
///
/// After `UnreadableMessage`, `HandlerOutage`, or the `SQLError` of an unavailable database, the message is redelivered
/// without using an attempt.
///
/// It declares the group, and rejoins it after a broker outage. A handler is cancelled after the group's `ackTimeout`,
/// and a graceful shutdown waits for running handlers. While it cannot start, its `ServiceHost` is not ready.
public struct Subscriber: Service {
    /// Handles deliveries, no two of which have the same key, and returns the errors of those that failed, by index.
    public typealias BatchHandler = @Sendable ([Delivery]) async throws -> [Int: any Error]

    /// Throws if the database in which a message would be handled does not respond.
    package typealias Probe = @Sendable (Message) async throws -> Void

    /// Handles consecutive messages of one key in their order, and returns how many it has handled from the front, which is
    /// at least one. If it throws, it must have had no effect, or one that may be repeated.
    package typealias SequenceHandler = @Sendable ([Delivery]) async throws -> Int

    private var probe: Probe?
    /// Lets the messages of a busy key share their commits, where the broker allows it.
    package var sequenceHandler: SequenceHandler?
    var waiting: WaitingMessages
    private let broker: any MessageBroker
    let group: ConsumerGroup
    private let credit: Int
    private let logger: Logger
    private let handler: BatchHandler
    private var isBatching = true

    /// - Parameter concurrency: how many handlers run at a time, each for a different key; 1...10,000.
    public init(
        _ group: ConsumerGroup, on broker: any MessageBroker, concurrency: Int = 32,
        logger: Logger = Logger(label: "apus.messages"), handler: @escaping @Sendable (Delivery) async throws -> Void
    ) {
        self.init(group, on: broker, maxBatchSize: concurrency, logger: logger) { deliveries in
            try await handler(deliveries[0])
            return [:]
        }
        isBatching = false
    }

    /// Creates a subscriber whose handler gets all messages that are ready, and acknowledges them together.
    ///
    /// If the handler throws or times out, each message of the call has failed an attempt. A message makes its retries and its
    /// last attempt in a call of its own, so it cannot make dead letters of the others. Calls may overlap.
    ///
    /// - Parameter maxBatchSize: the maximum number of messages in all running calls together; 1...10,000.
    public init(
        _ group: ConsumerGroup, on broker: any MessageBroker, maxBatchSize: Int,
        logger: Logger = Logger(label: "apus.messages"), batchHandler: @escaping BatchHandler
    ) {
        var logger = logger.lateBound
        (logger[metadataKey: "topic"], logger[metadataKey: "group"]) = ("\(group.topic)", "\(group.name)")
        (self.group, self.broker, credit) = (group, broker, maxBatchSize)
        (self.logger, handler) = (logger, batchHandler)
        waiting = WaitingMessages(of: group)
    }

    /// Returns a subscriber that calls `probe` when a handler has failed or is about to time out. If that fails too, the delivery
    /// costs no attempt.
    package func probing(with probe: Probe?) -> Subscriber {
        var subscriber: Subscriber = self
        subscriber.probe = probe
        return subscriber
    }

    package var topic: String { group.topic }

    package var hasUnreadableMessages: Bool { waiting.hasUnreadable }

    /// - Throws: a `MessagingError` that is not retryable, such as `notFound` for the topic.
    public func run() async throws {
        var outage = Outage("consume", logger: logger)
        defer { if Task.isCancelled || Task.isShuttingDownGracefully { group.reportStopped() } }
        while !Task.isShuttingDownGracefully {
            do {
                try await cancelWhenGracefulShutdown { try await broker.declare(group) }
                try await broker.withConsumer(of: group, credit: credit) { consumer in
                    outage.end()
                    group.reportStarted()
                    try await serve(consumer)
                }
            } catch let error as MessagingError {
                group.reportFailure(error)
                if error.retry == .never { throw error }
                try await outage.pause(after: error)
            } catch is CancellationError {
                try Task.checkCancellation()
            }
        }
    }

    /// Handles the messages of the same group on another broker, until that is no longer needed, or until graceful shutdown.
    package func assist(on other: any MessageBroker, while isNeeded: @escaping @Sendable () -> Bool) async throws {
        var guest: Subscriber = self
        guest.waiting = WaitingMessages(of: group)
        try await other.withConsumer(of: group, credit: credit) { [guest] consumer in
            try await guest.serve(GuestConsumer(base: consumer, isNeeded: isNeeded))
        }
    }

    private func serve(_ base: any MessageConsumer) async throws {
        if sequenceHandler != nil { try await (base as? any SequenceConsumer)?.takeSequences() }
        let probing: ProbingConsumer? = probe.map {
            ProbingConsumer(base, ackTimeout: group.ackTimeout, waiting: waiting, probe: $0)
        }
        let consumer: any MessageConsumer = probing ?? base
        // An error in a task group cancels its other tasks, but not the loop that adds them, which would receive for ever.
        let failure: Signal<Void> = Signal()
        try await withThrowingTaskGroup(of: Void.self) { tasks in
            defer { tasks.cancelAll() }
            tasks.addTask { try await failure.value }
            if let probing { tasks.addTask { try await probing.watch() } }
            tasks.addTask { try await dispatch(from: consumer, failure: failure) }
            try await tasks.next()
        }
    }

    /// - Parameter failure: gets the error of an acknowledgement.
    private func dispatch(from consumer: any MessageConsumer, failure: Signal<Void>) async throws {
        // The credit does not bound the handlers: a timed-out delivery frees its credit, but its handler may still run.
        let slots = Semaphore(permits: credit)
        try await withThrowingDiscardingTaskGroup { handlers in
            while !Task.isShuttingDownGracefully {
                do {
                    let deliveries = try await cancelWhenGracefulShutdown { try await consumer.receive() }
                    let deadline = Deadline(after: group.ackTimeout, from: waiting.time.now())
                    for batch in batches(of: deliveries) {
                        try await slots.acquire(batch.count)
                        handlers.addTask {
                            defer { slots.release(batch.count) }
                            do {
                                if let sequenceHandler, batch.count > 1 {
                                    try await serve(sequence: batch, sequenceHandler, by: deadline, with: consumer)
                                } else {
                                    try await settle(batch, failures: handle(batch, by: deadline), with: consumer)
                                }
                            } catch {
                                failure.fail(error)
                                throw error
                            }
                        }
                    }
                } catch is CancellationError {
                    // A graceful shutdown waits for the handlers.
                    return
                }
            }
        }
        try Task.checkCancellation()
    }

    private func batches(of deliveries: [Delivery]) -> [[Delivery]] {
        if sequenceHandler != nil { return Self.sequences(in: deliveries) }
        guard isBatching, group.retry.maxAttempts > 1 else { return deliveries.map { [$0] } }
        let firsts = deliveries.filter { $0.attempt == 1 }
        return (firsts.isEmpty ? [] : [firsts]) + deliveries.filter { $0.attempt != 1 }.map { [$0] }
    }

    /// Runs the handler in the span of the first message, and records a span for each.
    func handle(_ batch: [Delivery], by deadline: Deadline) async throws -> [Int: any Error] {
        guard TelemetryRecorder.isOn else {
            let failures = try await failures(in: batch, by: deadline)
            for index in batch.indices { if let error = failures[index] { log(error, of: batch[index]) } }
            return failures
        }
        let spans = batch.map { $0.span() }
        let start = TimeSource.continuous.now()
        let failures = try await TraceContext.$current.withValue(spans[0]) {
            try await self.failures(in: batch, by: deadline)
        }
        let duration = TimeSource.continuous.now() - start
        for (index, span) in spans.enumerated() {
            let error = failures[index]
            if let error { TraceContext.$current.withValue(span) { log(error, of: batch[index]) } }
            span.end(after: duration, hasFailed: error != nil) { batch[index].spanFacts(in: group, error: error) }
        }
        return failures
    }

    private func failures(in batch: [Delivery], by deadline: Deadline) async throws -> [Int: any Error] {
        do {
            let failures = try await deadline.run(on: waiting.time) { try await handler(batch) }
            if !failures.isEmpty { try Task.checkCancellation() }
            return failures
        } catch is UnreadableMessage where batch.count > 1 {
            // The error concerns the whole batch, so only separate calls show which messages must wait.
            var errors: [Int: any Error] = [:]
            for index in batch.indices { errors[index] = try await failures(in: [batch[index]], by: deadline)[0] }
            return errors
        } catch {
            try Task.checkCancellation()
            let isOutage: Bool = Postponement(after: error) == .outage
            let failure: any Error = batch.count == 1 || isOutage ? error : BatchError(cause: error)
            return Dictionary(uniqueKeysWithValues: batch.indices.map { ($0, failure) })
        }
    }

    private func log(_ error: any Error, of delivery: Delivery) {
        logger.warning(
            "a message failed",
            metadata: [
                "id": "\(delivery.message.id)", "attempt": "\(delivery.attempt)",
                "error": "\(ErrorText.describe(error))",
            ])
    }

    func settle(_ batch: [Delivery], failures: [Int: any Error], with consumer: any MessageConsumer)
        async throws
    {
        var tags: [Verdict: [Delivery.Tag]] = [:]
        var done: [Delivery.Tag] = []
        for index in batch.indices {
            if let error = failures[index] {
                let verdict: Verdict = waiting.verdict(on: batch[index], after: error)
                tags[verdict, default: []].append(batch[index].tag)
            } else {
                done.append(batch[index].tag)
            }
        }
        if !done.isEmpty { try await consumer.settle(done, .ack) }
        for (verdict, tags) in tags { try await consumer.settle(tags, verdict) }
    }

    /// Keeps a permanent error that was thrown for a whole batch from rejecting all its messages.
    private struct BatchError: Error, CustomStringConvertible {
        let cause: any Error

        var description: String { "its batch failed: \(cause)" }
    }
}
