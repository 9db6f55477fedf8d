import ApusObservability
import ApusPrimitives
public import ApusSQL
import Foundation

extension CrashLog {
    private static let maxParkedIDs: Int = 1_024
    /// The messages that this process has parked. A crash makes an outbox publish them again, as first attempts.
    private static let parkedIDs: Locked<Set<String>> = Locked([])

    /// Runs the handler of a `Subscriber`, and makes a dead letter of a message that has crashed it three times.
    ///
    ///     Subscriber(group, on: broker, maxBatchSize: 64) { deliveries in
    ///         try await crashes.guarding(deliveries, of: group) { try await send(deliveries) }
    ///     }
    ///
    /// A replayed dead letter gets three new attempts. Only retries read the crash log.
    ///
    /// - Parameter deliveries: the deliveries of one call of the handler. A retry is always the only one of its call.
    /// - Throws: `PoisonMessage` with the cause of the crashes; the error of `handler`.
    public func guarding<Value>(
        _ deliveries: [Delivery], of group: ConsumerGroup, _ handler: () async throws -> Value
    ) async throws -> Value {
        var past = History()
        if deliveries.count == 1, let only = deliveries.first,
            only.attempt > 1 || Self.parkedIDs.withLock({ $0.contains(only.message.id) })
        {
            past = await history(of: only.crashName(in: group), published: Int64(only.time.unixTime))
            if let reason = past.parkingReason {
                Self.parkedIDs.withLock { ids in
                    if ids.count >= Self.maxParkedIDs { ids.removeAll() }
                    ids.insert(only.message.id)
                }
                throw PoisonMessage(reason)
            }
        }
        let scopes: [CrashScope?] = deliveries.map { delivery in
            scope(isSuspect: past.isSuspect) { (delivery.crashName(in: group), "its handler") }
        }
        return try await CrashScope.within(.shared(by: scopes), handler)
    }
}

extension Delivery {
    /// Uses a checksum, because the message's ID may be empty or contain any character.
    fileprivate func crashName(in group: ConsumerGroup) -> String {
        "message \(group.topic) \(group.name) \(CRC32C.checksum(Array(message.id.utf8) + message.body))"
    }
}
