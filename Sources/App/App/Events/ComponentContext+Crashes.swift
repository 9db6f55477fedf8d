import Foundation

/// The details of a delivery that the owner of its key needs to count its crashes.
struct ForwardedDelivery: Codable, Sendable {
    @TaskLocal static var current: ForwardedDelivery?

    let attempt: Int
    let time: Date
}

extension ComponentContext {
    /// Returns a function that runs `handler`, and makes a dead letter of an event that keeps crashing it.
    func countingCrashes(of handler: EventHandler) -> @Sendable (Delivery) async throws -> Void {
        let crashes: CrashLog? = crashLog
        let isFront: Bool = environment.isFront
        return { delivery in
            func handle() async throws {
                guard isFront else { return try await handler.handle(delivery.message) }
                let forwarded = ForwardedDelivery(attempt: delivery.attempt, time: delivery.time)
                try await ForwardedDelivery.$current.withValue(forwarded) { try await handler.handle(delivery.message) }
            }
            try await RepeatedWork.run(if: delivery.attempt > 1) {
                guard let crashes else { return try await handle() }
                try await crashes.guarding([delivery], of: handler.subscription.group, handle)
            }
        }
    }

    /// Runs `handler` for an event that a front has received.
    ///
    /// - Parameter forwarded: nil if the front has sent no details of the delivery.
    func handle(_ message: Message, as forwarded: ForwardedDelivery?, by handler: EventHandler) async throws {
        guard let forwarded else { return try await handler.handle(message) }
        try await countingCrashes(of: handler)(
            Delivery(
                message: message, partition: 0, offset: nil, time: forwarded.time, attempt: forwarded.attempt,
                tag: Delivery.Tag(message: 0)))
    }
}
