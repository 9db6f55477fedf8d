import ApusChannels
import ApusPrimitives
import ApusResilience

/// Keeps a delivery from using an attempt when its handler fails or hangs while its database does not respond.
///
/// It probes the database, because a hung database looks like a slow handler, and a handler may wrap its error.
struct ProbingConsumer: MessageConsumer {
    private struct Held: Sendable {
        let delivery: Delivery
        let since: MonotonicTime
    }

    private let base: any MessageConsumer
    private let probe: Subscriber.Probe
    private let waiting: WaitingMessages
    /// A tenth of the `ackTimeout`: the interval of the checks, and the timeout of a probe.
    private let step: Duration
    private let held: Locked<[Delivery.Tag: Held]> = Locked([:])

    init(_ base: any MessageConsumer, ackTimeout: Duration, waiting: WaitingMessages, probe: @escaping Subscriber.Probe)
    {
        self.base = base
        self.probe = probe
        self.waiting = waiting
        step = ackTimeout / 10
    }

    func receive() async throws -> [Delivery] {
        let deliveries: [Delivery] = try await base.receive()
        let now: MonotonicTime = waiting.time.now()
        held.withLock { held in
            for delivery in deliveries { held[delivery.tag] = Held(delivery: delivery, since: now) }
        }
        return deliveries
    }

    func settle(_ tags: [Delivery.Tag], _ verdict: Verdict) async throws {
        let deliveries: [Delivery] = held.withLock { held in tags.compactMap { held.removeValue(forKey: $0)?.delivery }
        }
        if case .nack = verdict, verdict.postponement == nil { try await postpone(unlessAvailable: deliveries) }
        // The broker ignores this verdict for the deliveries that were just postponed.
        try await base.settle(tags, verdict)
    }

    /// Postpones the deliveries that are about to time out during an outage, since the broker would count that as an attempt.
    func watch() async throws {
        while true {
            try await waiting.time.sleep(for: step)
            let now: MonotonicTime = waiting.time.now()
            let overdue: [Held] = held.withLock { $0.values.filter { now - $0.since >= step * 7 } }
            try await postpone(unlessAvailable: overdue.map(\.delivery).sorted { $0.tag.message < $1.tag.message })
        }
    }

    private func postpone(unlessAvailable deliveries: [Delivery]) async throws {
        try await withThrowingDiscardingTaskGroup { tasks in
            for delivery in deliveries {
                tasks.addTask {
                    do {
                        try await Deadline.within(step, on: waiting.time) { try await probe(delivery.message) }
                    } catch {
                        try Task.checkCancellation()
                        // The delay ends after the `ackTimeout`, by when a hung handler has been cancelled.
                        let verdict: Verdict = waiting.postpone(because: .outage, by: step * 3, reason: "\(error)")
                        held.withLock { $0[delivery.tag] = nil }
                        try await base.settle([delivery.tag], verdict)
                    }
                }
            }
        }
    }
}
