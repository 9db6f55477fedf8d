import ApusChannels
import ApusObservability
import ApusPrimitives
import Foundation
import Metrics

/// Chooses the verdicts for a subscriber's failed deliveries, and tracks how long it has had unreadable messages.
struct WaitingMessages: Sendable {
    /// How long an unreadable message is remembered, which is several times its longest backoff.
    private static let memory: Duration = .seconds(60)
    private static let firstDelay: Duration = .milliseconds(25)
    /// The maximum size of `heads`. Messages with further keys get the backoff for their age.
    private static let maxKeys: Int = 1_024

    /// The clock of all waits and timeouts of the subscriber.
    var time: TimeSource = .continuous
    private let group: ConsumerGroup
    private let unreadable: Locked<(first: MonotonicTime, last: MonotonicTime)?> = Locked(nil)
    /// The last unreadable message of each key, and the time of its first postponement.
    private let heads: Locked<[String: (id: String, since: MonotonicTime)]> = Locked([:])

    init(of group: ConsumerGroup) { self.group = group }

    var hasUnreadable: Bool {
        unreadable.withLock { $0 }.map { time.now() - $0.last < Self.memory } ?? false
    }

    func verdict(on delivery: Delivery, after error: any Error) -> Verdict {
        guard let postponement = Postponement(after: error) else {
            return PoisonMessage.isMeant(by: error)
                ? .reject(reason: ErrorText.describe(error)) : .nack(reason: ErrorText.describe(error))
        }
        // The broker stores the message's time, so a limit on its age survives restarts.
        let age: Duration = .milliseconds(Date().unixTime - delivery.time.unixTime)
        if let limit = (error as? UnreadableMessage)?.maxWait, noteUnreadable() >= limit / 10, age >= limit {
            return .reject(reason: "no subscriber could read it in time: \(error)")
        }
        var delay: Duration = postponement.delay(atAge: age)
        // A key's backlog ages while it waits, so a backoff by age would delay each message more than the last.
        if postponement == .unreadable, let waited = waitingTime(of: delivery.message) {
            delay = min(delay, max(waited, Self.firstDelay))
        }
        return postpone(because: postponement, by: delay, reason: "\(error)")
    }

    func postpone(because postponement: Postponement, by delay: Duration, reason: String) -> Verdict {
        Counter(
            label: "apus_messages_postponed_total",
            dimensions: [("topic", group.topic), ("group", group.name), ("reason", postponement.rawValue)],
            factory: ApusObservability.lateBoundMetrics
        ).increment()
        return postponement.verdict(delay: delay, reason: reason)
    }

    /// Returns for how long a message has held up its key; nil if it has no key, or beyond `maxKeys`.
    private func waitingTime(of message: Message) -> Duration? {
        guard let key = message.key else { return nil }
        let now: MonotonicTime = time.now()
        return heads.withLock { heads in
            if let head = heads[key], head.id == message.id { return now - head.since }
            if heads.count >= Self.maxKeys { heads = heads.filter { now - $0.value.since < Self.memory } }
            guard heads[key] != nil || heads.count < Self.maxKeys else { return nil }
            heads[key] = (message.id, now)
            return .zero
        }
    }

    /// Returns for how long there have been unreadable messages.
    private func noteUnreadable() -> Duration {
        let now: MonotonicTime = time.now()
        return unreadable.withLock { period in
            let first: MonotonicTime = period.flatMap { now - $0.last < Self.memory ? $0.first : nil } ?? now
            period = (first, now)
            return now - first
        }
    }
}
