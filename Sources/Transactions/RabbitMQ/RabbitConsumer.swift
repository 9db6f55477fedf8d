import ApusChannels
import ApusMessaging
import ApusPrimitives
import ApusResilience
import Foundation

/// A member of a group: it prefetches from the partitions that it owns, and a `Dispatcher` keeps their keys in order.
///
/// After a nack, a message with a key waits here unacknowledged, to keep the order. One without waits on the server.
struct RabbitConsumer: SequenceConsumer {
    /// The number of requeues that cost no attempt, because the server also counts one when a partition moves.
    private static let forgivenReturns = 3
    private static let attemptsHeader = "apus-attempts"

    private struct Claim {
        let partition: Int
        let channel: AMQPChannel
        var isGivenUp = false
    }

    private struct State {
        let dispatcher: Dispatcher
        var claims: [Int: Claim] = [:]
        var unacknowledged: [Int: (claim: Int, tag: Int, trial: LastAttemptMarker?)] = [:]
        var count = 0
        var failure: MessagingError?
        /// The partitions in which the handler has met an unreadable message since the last `takeUnreadable`.
        var unreadable: Set<Int> = []

        mutating func acknowledge(_ number: Int) {
            if let (claim, tag, _) = unacknowledged.removeValue(forKey: number) { claims[claim]?.channel.ack(tag) }
        }
    }

    let group: ConsumerGroup
    private let credit: Int
    private let broker: RabbitMQBroker
    private let state: Locked<State>
    private let changes = Channel<Void>(capacity: 1)

    init(_ group: ConsumerGroup, credit: Int, broker: RabbitMQBroker) {
        (self.group, self.credit, self.broker) = (group, credit, broker)
        state = Locked(State(dispatcher: Dispatcher(group, keepsKeylessRetries: false)))
    }

    func takeSequences() { state.withLock { $0.dispatcher.sequenceMembers = [0] } }

    func receive() async throws -> [Delivery] {
        // Another call may be waiting too.
        defer { _ = changes.trySend(()) }
        while true {
            try Task.checkCancellation()
            let deliveries = try state.withLock { state in
                if let failure = state.failure { throw failure }
                state.dispatcher.advance(to: Date().unixTime)
                return state.dispatcher.take(for: 0, credit: credit, at: Date().unixTime)
            }
            if deliveries.isEmpty { try await changes.receive() }
            let cleared = try await withoutPoison(deliveries)
            guard cleared.isEmpty else { return cleared }
        }
    }

    /// Rejects the deliveries whose last attempt has already begun at a member that died before settling them.
    private func withoutPoison(_ deliveries: [Delivery]) async throws -> [Delivery] {
        var cleared: [Delivery] = []
        for delivery in deliveries {
            guard let trial = state.withLock({ $0.unacknowledged[delivery.tag.message]?.trial }) else {
                cleared.append(delivery)
                continue
            }
            // A separate task, since a cancellation must not drop deliveries that are already taken.
            if try await Task(operation: { try await trial.begin() }).result.mapError(fail).get() {
                cleared.append(delivery)
            } else {
                let verdict = Verdict.reject(reason: "its consumer ended")
                change { _ = $0.dispatcher.fail(delivery.tag, verdict, by: 0, at: Date().unixTime) }
            }
        }
        return cleared
    }

    func settle(_ tags: [Delivery.Tag], _ verdict: Verdict) async throws {
        try verdict.validate()
        let retries = try change { state -> [(Delivery, UnixTime)] in
            if let failure = state.failure { throw failure }
            if case .nack(let delay?, _) = verdict, tags.contains(where: state.dispatcher.hasKey) {
                try broker.control.dialer.address.check(holding: delay)
            }
            guard verdict == .ack else {
                let failed = tags.compactMap { state.dispatcher.fail($0, verdict, by: 0, at: Date().unixTime) }
                for (delivery, _) in failed where verdict.postponement != nil {
                    // The handler has survived the message, so its next delivery here must not be rejected as poison.
                    state.unacknowledged[delivery.tag.message]?.trial = nil
                    if verdict.postponement == .unreadable { state.unreadable.insert(delivery.partition) }
                }
                return failed.filter { $0.0.message.key == nil }
            }
            for number in state.dispatcher.acknowledge(tags, by: 0) { state.acknowledge(number) }
            return []
        }
        guard verdict != .ack else { return }
        do {
            try await retryOnServer(retries)
            try await advance()
        } catch {
            // The messages are redelivered once this member has left.
            throw fail(error)
        }
    }

    /// Ends the backoffs and timeouts that are due, and publishes the dead letters.
    func advance() async throws {
        let letters = change { state in
            state.dispatcher.advance(to: Date().unixTime)
            return exchange(&state.dispatcher.deadLetters, with: [])
        }
        guard !letters.isEmpty, let topic = group.deadLetters?.topic else { return }
        try await broker.send(letters.map { AMQPContent($0.message, exchange: topic, routingKey: "0") }, for: topic)
        for letter in letters { broker.control.dialer.logger.log(letter.message, deadIn: group) }
        finish(letters)
    }

    /// Repeats `work` until it fails, which ends this consumer.
    func every(_ pause: Duration, _ work: @Sendable () async throws -> Void) async {
        do {
            while true {
                try await work()
                try await Task.sleep(for: pause)
            }
        } catch {
            if !Task.isCancelled { fail(error) }
        }
    }

    /// Ends this consumer. Every error but a missing permission is reported as retryable, since rejoining may help.
    @discardableResult
    func fail(_ error: any Error) -> any Error {
        var failure =
            error as? MessagingError ?? MessagingError(.unavailable, "an acknowledgement was interrupted", cause: error)
        if failure.code != .permissionDenied { failure.code = .unavailable }
        change { $0.failure = $0.failure ?? failure }
        return error is CancellationError ? error : failure
    }

    func own(_ partition: Int, on channel: AMQPChannel, as claim: Int) {
        change { $0.claims[claim] = Claim(partition: partition, channel: channel) }
    }

    func takeUnreadable() -> Set<Int> { state.withLock { exchange(&$0.unreadable, with: []) } }

    /// Gives up `offered` and the partitions beyond `share`, each once none of its messages is being worked on.
    ///
    /// - Returns: the partitions that it keeps.
    func keep(_ share: Int, without offered: Set<Int>) -> [Int] {
        change { state in
            for (number, claim) in state.claims where offered.contains(claim.partition) {
                state.claims[number]?.isGivenUp = true
            }
            let kept = state.claims.filter { !$0.value.isGivenUp }.sorted { $0.value.partition < $1.value.partition }
            for (number, _) in kept.dropFirst(share) { state.claims[number]?.isGivenUp = true }
            for (number, claim) in state.claims where claim.isGivenUp {
                state.dispatcher.discard(keepingHeld: true) { $0.partition == claim.partition }
                guard !state.dispatcher.holdsAny(inPartition: claim.partition) else { continue }
                claim.channel.close()
                state.claims[number] = nil
                state.unacknowledged = state.unacknowledged.filter { $0.value.claim != number }
            }
            return kept.prefix(share).map(\.value.partition)
        }
    }

    func received(_ event: Result<(tag: Int, content: AMQPContent), MessagingError>, by number: Int) {
        do {
            try change { state in
                guard let claim = state.claims[number] else { return }
                let (tag, content) = try event.get()
                guard !claim.isGivenUp else { return }
                if group.deadLetters != nil, exceedsLimits(content.message) { return claim.channel.reject(tag) }
                // Since RabbitMQ 4.3, only the first of these headers counts every return.
                let returned: AMQPField? = content.headers["x-acquired-count"] ?? content.headers["x-delivery-count"]
                let returns = min(max(0, returned?.integer ?? 0), Int(Int32.max))
                let nacks = min(max(0, content.headers[Self.attemptsHeader]?.integer ?? 0), Int(Int32.max))
                // Returns count only against a queue's first message, as the others may just have been prefetched.
                let blamed = tag == 1 ? nacks + returns - Self.forgivenReturns : -1
                let beforeLast = group.retry.maxAttempts - 1
                let attempts = min(max(nacks + min(returns, 1), blamed), beforeLast)
                let isSuspect = blamed >= beforeLast && group.deadLetters != nil
                state.count += 1
                state.unacknowledged[state.count] = (
                    number, tag,
                    isSuspect ? LastAttemptMarker(of: content, in: group, on: claim.channel.connection) : nil
                )
                let delivery = content.delivery(partition: claim.partition, attempts: attempts, number: state.count)
                state.dispatcher.admit(delivery, due: nacks > 0 && returns == 0 ? 1 : 0)
            }
        } catch {
            fail(error)
        }
    }

    /// Returns whether another producer's message exceeds the limits, and so could be neither retried nor replayed.
    private func exceedsLimits(_ message: Message) -> Bool {
        do {
            try MessageLimits.check([message])
            return false
        } catch {
            broker.control.dialer.logger.log(message.dead(because: error.message), deadIn: group)
            return true
        }
    }

    private func retryOnServer(_ retries: [(Delivery, UnixTime)]) async throws {
        guard !retries.isEmpty else { return }
        var contents: [AMQPContent] = []
        for (delivery, due) in retries {
            let route = Topic.route(delivery.partition, only: group.name)
            var content = AMQPContent(delivery.message, exchange: group.topic, routingKey: route)
            (content.headers[Self.attemptsHeader], content.time) = (.integer(delivery.attempt), delivery.time)
            // At least 1 ms, so that a delay queue holds the message while its own queue is full.
            try await broker.delay(&content, by: max(1, due - Date().unixTime))
            contents.append(content)
        }
        try await broker.send(contents, for: group.topic)
        finish(retries.map(\.0))
    }

    private func finish(_ deliveries: [Delivery]) {
        change { state in
            for delivery in deliveries {
                state.acknowledge(delivery.tag.message)
                state.dispatcher.remove(delivery.tag.message)
            }
        }
    }

    private func change<Value>(_ body: (inout State) throws -> Value) rethrows -> Value {
        defer { _ = changes.trySend(()) }
        return try state.withLock { try body(&$0) }
    }
}
