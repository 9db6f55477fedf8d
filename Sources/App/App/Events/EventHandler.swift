/// The handler of one subscription.
package struct EventHandler: Sendable {
    package let subscription: EventSubscription
    package let handle: @Sendable (Message) async throws -> Void
}

extension ComponentContext {
    /// Handles each event in a transaction with an inbox, so that it takes effect once.
    ///
    /// The event must be in `Component.subscriptions`. After errors for about 45 minutes, it becomes a dead letter.
    public func on<Payload>(
        _ event: Event<Payload>, _ handler: @escaping @Sendable (Payload, any SQLConnection) throws -> Void
    ) {
        let inbox = Inbox(of: EventSubscription(of: instance.component, to: event.name).group, in: database)
        onMessage(event) { [self] payload, message in
            if let key = try currentKey() {
                try await once(message, of: event.name, key: key, unlessIn: inbox) { try handler(payload, $0) }
            } else {
                try await inbox.once(message) { try handler(payload, $0) }
            }
        }
    }

    /// Handles each event at least once, for effects outside the database. A repetition has the same `Message.id`.
    ///
    /// An attempt has 30 s. Otherwise it is like `on(_:_:)`.
    public func onMessage<Payload>(
        _ event: Event<Payload>, _ handler: @escaping @Sendable (Payload, Message) async throws -> Void
    ) {
        requireKey(in: Payload.self, of: "the event '\(event.name)'", hasCaller: false)
        let handler = EventHandler(subscription: EventSubscription(of: instance.component, to: event.name)) {
            [self] message in
            let payload = try event.payload(of: message)
            guard let key = try partitionKey?.value(for: payload) else { return try await handler(payload, message) }
            try await handle(message, of: event.name, key: key) { try await handler(payload, message) }
        }
        declare("a handler of the event '\(event.name)'") { $0.handlers.append(handler) }
    }
}
