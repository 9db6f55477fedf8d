import ApusChannels
import ApusPrimitives
import ApusResilience
public import Logging
public import ServiceLifecycle

/// Runs a handler for each message of a group: a return is an ack, an error a nack, a `PoisonMessage` a dead letter.
///
/// It declares the group, and joins it again after the broker was away. A handler is cancelled after the group's
/// `ackTimeout`. A graceful shutdown waits for those that run.
public struct Subscriber: Service {
    private let broker: any MessageBroker
    private let group: ConsumerGroup
    private let concurrency: Int
    private let logger: Logger
    private let handler: @Sendable (Delivery) async throws -> Void

    /// - Parameter concurrency: how many handlers run at a time, each for another key; 1...10,000.
    public init(
        _ group: ConsumerGroup, on broker: any MessageBroker, concurrency: Int = 32,
        logger: Logger = Logger(label: "apus.messages"), handler: @escaping @Sendable (Delivery) async throws -> Void
    ) {
        var logger = logger
        (logger[metadataKey: "topic"], logger[metadataKey: "group"]) = ("\(group.topic)", "\(group.name)")
        (self.group, self.broker, self.concurrency) = (group, broker, concurrency)
        (self.logger, self.handler) = (logger, handler)
    }

    /// - Throws: a `MessagingError` that no retry helps, such as `notFound` for the topic.
    public func run() async throws {
        var outage = Outage("consume", logger: logger)
        while !Task.isShuttingDownGracefully {
            do {
                try await cancelWhenGracefulShutdown { try await broker.declare(group) }
                try await broker.withConsumer(of: group, credit: concurrency) { consumer in
                    outage.end()
                    try await serve(consumer)
                }
            } catch let error as MessagingError where error.retry != .never {
                try await outage.pause(after: error)
            } catch is CancellationError {
                try Task.checkCancellation()
            }
        }
    }

    private func serve(_ consumer: any MessageConsumer) async throws {
        // The broker renews the credit of a delivery that timed out, though its handler may ignore the cancellation.
        let places = Semaphore(permits: concurrency)
        try await withThrowingDiscardingTaskGroup { handlers in
            while !Task.isShuttingDownGracefully {
                do {
                    let deliveries = try await cancelWhenGracefulShutdown { try await consumer.receive() }
                    let deadline = Deadline(after: group.ackTimeout, from: TimeSource.continuous.now())
                    for delivery in deliveries {
                        try await places.acquire()
                        handlers.addTask {
                            defer { places.release() }
                            try await consumer.settle([delivery], tracedVerdict(on: delivery, by: deadline))
                        }
                    }
                } catch is CancellationError {
                    // Lets the group throw the error that cancelled it.
                    return
                }
            }
        }
        try Task.checkCancellation()
    }

    private func tracedVerdict(on delivery: Delivery, by deadline: Deadline) async throws -> Verdict {
        try await delivery.tracing(by: group) {
            try await verdict(on: delivery, by: deadline)
        } failure: { verdict in
            switch verdict {
            case .nack(_, let reason), .reject(let reason): reason
            default: nil
            }
        }
    }

    private func verdict(on delivery: Delivery, by deadline: Deadline) async throws -> Verdict {
        do {
            try await deadline.run { try await handler(delivery) }
            return .ack
        } catch {
            try Task.checkCancellation()
            logger.warning(
                "a message failed",
                metadata: ["id": "\(delivery.message.id)", "attempt": "\(delivery.attempt)", "error": "\(error)"])
            return error is PoisonMessage ? .reject(reason: "\(error)") : .nack(reason: "\(error)")
        }
    }
}
