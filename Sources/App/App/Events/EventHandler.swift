import ApusPrimitives

package struct EventHandler: Sendable {
    package let subscription: EventSubscription
    package var handle: @Sendable (Message) async throws -> Void
    /// Throws if the database in which the message would be handled does not respond.
    var probe: Subscriber.Probe?
    /// Whether it only writes to the database, where concurrent events share a commit.
    var isTransactional: Bool = false
    /// Takes the place of `handle` in a real process.
    var batch: (maxSize: Int, handle: @Sendable ([Message]) async throws -> [Int: any Error])?
    /// Handles consecutive events of one key with one commit; see `Subscriber.SequenceHandler`.
    var sequence: SequenceHandler?

    typealias SequenceHandler = @Sendable ([Message]) async throws -> Int

    /// The most events that are handled at a time. With fewer than there are running requests, a busy process falls behind.
    var concurrency: Int { isTransactional ? HostSettings.applicationConcurrency : 32 }
}

private typealias WaitingEvent<Payload> = (payload: Payload, expiry: MonotonicTime)

extension ComponentContext {
    /// An event that has waited this long behind slow ones is postponed, because its timeout would cost it an attempt.
    private static let maxEventDelay: Duration = .seconds(15)
    /// A transaction takes no further event of a sequence after this time, so that it does not hold up other writers.
    private static let maxSequenceTime: Duration = .milliseconds(20)
    private static let eventIsLate: HandlerOutage = HandlerOutage("the handler is behind with its events")

    /// Handles each event in a transaction with an inbox, so that it takes effect once.
    ///
    /// The event must be in `Component.subscriptions`. After errors for about 45 minutes, it becomes a dead letter, and
    /// after a permanent error, such as a `Problem` 404, immediately. An outage of the database does not count, and an event that
    /// cannot be decoded waits for `Event.maxWait`.
    public func on<Payload>(
        _ event: Event<Payload>, _ handler: @escaping @Sendable (Payload, any SQLConnection) throws -> Void
    ) {
        handleOnce(event, in: MarkedTransaction<WaitingEvent<Payload>>(on: database), handler)
    }

    /// Handles events like `on(_:_:)`, with one call for all that are ready, so that their statements can be batched.
    ///
    /// - Parameter handler: gets 1 to 256 events, no two of which have the same key. If it throws, it is called again for each
    ///   alone. In a partitioned component they have several partition keys, so use `withKey(_:in:_:)` to enqueue a job.
    public func on<Payload>(
        each event: Event<Payload>, _ handler: @escaping @Sendable ([Payload], any SQLConnection) throws -> Void
    ) {
        let transaction = MarkedTransaction<WaitingEvent<Payload>>(on: database) { [time] works, sql in
            let now: MonotonicTime = time.now()
            let payloads: [Payload] = works.filter { now < $0.value.expiry }.map { $0.value.payload }
            if !payloads.isEmpty { try handler(payloads, sql) }
            return works.map { now < $0.value.expiry ? nil : Self.eventIsLate }
        }
        handleOnce(event, in: transaction) { try handler([$0], $1) }
    }

    /// Handles each event at least once, for effects outside the database. A repetition has the same `Message.id`.
    ///
    /// An attempt has 30 s. Otherwise it is like `on(_:_:)`.
    public func onMessage<Payload>(
        _ event: Event<Payload>, _ handler: @escaping @Sendable (Payload, Message) async throws -> Void
    ) {
        for topic in event.topics { subscribe(to: topic, of: event, isTransactional: false, handler) }
    }

    /// Handles events like `onMessage`, with one call for all that are ready, and leaves their decoding to the handler.
    ///
    /// A component with a `partitionKey` cannot use it.
    ///
    /// - Parameter handler: gets 1 to `maxBatchSize` messages, and returns the errors of those that have failed, by index.
    public func onMessages(
        _ event: any AnyEvent, maxBatchSize: Int,
        _ handler: @escaping @Sendable ([Message]) async throws -> [Int: any Error]
    ) {
        if partitionKey != nil { reportMissingKey(of: "the batch of '\(event.name)'", advice: "use `on(each:)`") }
        let noun: String = "the handler of \(instance.component) for"
        let handle = observed(as: .handler, noun, event.name, subject: { (all: [Message]) in all.first?.id }, handler)
        for topic in event.topics {
            let declared = EventHandler(
                subscription: EventSubscription(of: instance.component, to: topic),
                handle: { if let error = try await handle([$0])[0] { throw error } }, batch: (maxBatchSize, handle))
            declare("a handler of the event '\(topic)'") { $0.handlers.append(declared) }
        }
    }

    private func handleOnce<Payload>(
        _ event: Event<Payload>, in transaction: MarkedTransaction<WaitingEvent<Payload>>,
        _ handler: @escaping @Sendable (Payload, any SQLConnection) throws -> Void
    ) {
        for topic in event.topics {
            // Each version finds the record under a name that it knows, and those of all names meet under the oldest.
            let inboxes: [(topic: String, inbox: Inbox)] = (topic == event.topic ? [topic] : [topic, event.topic]).map {
                ($0, Inbox(of: EventSubscription(of: instance.component, to: $0).group, in: database))
            }
            // The events of a partitioned component go to their owners one by one.
            let sequence: EventHandler.SequenceHandler? =
                partitionKey == nil ? sequenceHandler(of: event, inboxes: inboxes.map(\.inbox), handler) : nil
            subscribe(to: topic, of: event, isTransactional: true, sequence: sequence) { [self] payload, message in
                let key: String? = try currentKey()
                let markers: [Marker] = try inboxes.flatMap {
                    try $0.inbox.markers(of: message, topic: $0.topic, key: key, clock: clock)
                }
                let expiry: MonotonicTime = time.now() + Self.maxEventDelay
                let work = MarkedWork<WaitingEvent<Payload>>(id: message.id, markers: markers, value: (payload, expiry))
                do {
                    _ = try await transaction(work) { [time] sql in
                        guard time.now() < expiry else { throw Self.eventIsLate }
                        try handler(payload, sql)
                    }
                } catch let error as SQLError where [.readOnly, .permissionDenied].contains(error.code) {
                    // If this fails too, the database is at fault and not the handler, and the event keeps its attempt.
                    try await database.execute("INSERT INTO apus_inbox SELECT * FROM apus_inbox WHERE 1 = 0")
                    throw error
                }
            }
        }
    }

    /// Returns a handler that runs the events one after the other, so that each sees the effects of the one before.
    ///
    /// A duplicate makes it fail, and is then recognized by the ordinary handler. Looking for one would cost a round trip.
    private func sequenceHandler<Payload>(
        of event: Event<Payload>, inboxes: [Inbox],
        _ handler: @escaping @Sendable (Payload, any SQLConnection) throws -> Void
    ) -> EventHandler.SequenceHandler {
        { [database] messages in
            let payloads: [Payload] = try messages.map(event.decode)
            return try await database.transaction { sql in
                let end: ContinuousClock.Instant = .now + Self.maxSequenceTime
                var count: Int = 0
                for (message, payload) in zip(messages, payloads) where count == 0 || .now < end {
                    guard !message.id.isEmpty else { throw PoisonMessage("the message has no ID") }
                    for inbox in inboxes { try sql.execute(inbox.strictInsertion(of: message)) }
                    try handler(payload, sql)
                    count += 1
                }
                return count
            }
        }
    }

    private func subscribe<Payload>(
        to topic: String, of event: Event<Payload>, isTransactional: Bool,
        sequence: EventHandler.SequenceHandler? = nil,
        _ handler: @escaping @Sendable (Payload, Message) async throws -> Void
    ) {
        requireKey(in: Payload.self, of: "the event '\(event.name)'", hasCaller: false)
        let probe: Subscriber.Probe = { [self] message in
            let key: String? = try? partitionKey?.value(for: event.payload(of: message))
            try await probeDatabase(of: key)
        }
        let handler = EventHandler(
            subscription: EventSubscription(of: instance.component, to: topic),
            handle: { [self] message in
                let payload = try event.decode(message)
                guard let key = try partitionKey?.value(for: payload) else {
                    return try await handler(payload, message)
                }
                try await handle(message, of: topic, key: key, maxWait: event.maxWait) {
                    try await handler(payload, message)
                }
            }, probe: probe, isTransactional: isTransactional, sequence: sequence)
        var declared: EventHandler = handler
        // The generic function would add two calls to each event.
        if Simulation.world != nil {
            let noun: String = "the handler of \(instance.component) for"
            declared.handle = observed(as: .handler, noun, event.name, subject: { $0.id }, handler.handle)
        }
        declare("a handler of the event '\(topic)'") { $0.handlers.append(declared) }
    }
}
