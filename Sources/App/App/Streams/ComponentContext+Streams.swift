import ApusPrimitives

/// A value for some clients of a stream. It needs a `key` exactly if the stream has one, and reaches only clients with that key.
public struct StreamMessage<Output: Codable & Sendable>: Sendable {
    let user: String?
    let key: String?
    let value: Output

    /// Returns a message for the clients whose verified `Caller` is this user.
    public static func toUser(_ user: String, key: String? = nil, _ value: Output) -> Self {
        Self(user: user, key: key, value: value)
    }

    /// Returns a message for all clients that the stream admits, whoever they are.
    public static func toEveryone(key: String? = nil, _ value: Output) -> Self {
        Self(user: nil, key: key, value: value)
    }
}

extension ComponentContext {
    /// Serves an event as server-sent events on the public port of every replica, at a route such as "GET /courses/{id}/seats".
    ///
    /// The component needs `StreamTables.migrations`, and the event in its `subscriptions`.
    ///
    /// - Parameters:
    ///   - key: gets the path and query of each client, like an exposed method. It returns the client's key, or throws a `Problem`.
    ///     It runs again every few seconds, and the stream ends if it throws or returns another key.
    ///   - messages: returns what an event sends. It runs without a `Caller`, after the component's own handler of the event.
    ///     An event with a message of more than 4 MiB of JSON becomes a dead letter.
    /// - Returns: the handle for transient messages.
    @discardableResult
    public func stream<Payload, Input: Codable & Sendable, Output>(
        _ route: String, of event: Event<Payload>, as output: Output.Type = Output.self, to audience: Audience,
        key: (@Sendable (Input) async throws -> String)?,
        messages: @escaping @Sendable (Payload) throws -> [StreamMessage<Output>]
    ) -> StreamHandle<Output> {
        declareStream(route, topics: event.topics, to: audience, key: key) {
            try messages(event.decode($0))
        }
    }

    /// Declares a stream that has no input and no key.
    @discardableResult
    public func stream<Payload, Output>(
        _ route: String, of event: Event<Payload>, as output: Output.Type = Output.self, to audience: Audience,
        messages: @escaping @Sendable (Payload) throws -> [StreamMessage<Output>]
    ) -> StreamHandle<Output> {
        let key: (@Sendable (NoContent) async throws -> String)? = nil
        return stream(route, of: event, as: output, to: audience, key: key, messages: messages)
    }

    /// Declares a stream that has no event, and only the transient messages of its handle. The other parameters are those of
    /// `stream(_:of:as:to:key:messages:)`.
    public func stream<Input: Codable & Sendable, Output>(
        _ route: String, as output: Output.Type, to audience: Audience,
        key: @escaping @Sendable (Input) async throws -> String
    ) -> StreamHandle<Output> {
        declareStream(route, topics: [], to: audience, key: key) { _ in [] }
    }

    /// Declares a stream that has no event, no input and no key.
    public func stream<Output>(_ route: String, as output: Output.Type, to audience: Audience) -> StreamHandle<Output> {
        let key: (@Sendable (NoContent) async throws -> String)? = nil
        return declareStream(route, topics: [], to: audience, key: key) { _ in [] }
    }

    private func declareStream<Input: Codable & Sendable, Output>(
        _ route: String, topics: [String], to audience: Audience, key: (@Sendable (Input) async throws -> String)?,
        messages: @escaping @Sendable (Message) throws -> [StreamMessage<Output>]
    ) -> StreamHandle<Output> {
        let subject: String = "the stream '\(route)'"
        let path: String = String(route.dropFirst("GET ".count))
        let handle = StreamHandle<Output>(
            path: path, hasKey: key != nil, hasMillisecondDates: environment.hostSettings.hasMillisecondDates,
            sender: transients)
        guard route.hasPrefix("GET /"), key != nil || !path.contains(where: "{:*".contains) else {
            reject(subject, because: AppError("it must begin with 'GET /', and needs a `key` for parameters"))
            return handle
        }
        let check: AudienceCheck = check(of: audience)
        var keyMethod: RESTMethod?
        if let key {
            checkRules(of: audience, for: subject) { try $0.checkApplies(to: Input.self) }
            requireKey(in: Input.self, of: subject, hasCaller: audience.needsToken)
            let method = RPCMethod<Input, String>("ApusStreams." + DeclaredName.escaping(route), .safe, rest: route)
            let service: RPCService = service(for: method, hasCaller: audience.needsToken) { input in
                if !audience.rules.isEmpty { try await check.checkRules(for: .input(input)) }
                return try await key(input)
            }
            if partition != nil { addInternal(service) }
            keyMethod = RESTMethod.all(of: [service]).first
        }
        let stream = DeclaredStream(
            path: path, audience: check,
            rules: key == nil && !audience.rules.isEmpty ? rules(of: check, for: NoContent.self, of: route) : nil,
            input: Input.self, output: Output.self, topics: topics, key: keyMethod
        ) { received in
            try messages(received).map {
                try handle.row(of: $0, maxBytes: StreamLog.maxMessageBytes, error: PoisonMessage.init)
            }
        }
        declare(subject) { $0.streams.append(stream) }
        document(route, query: Input.self, headers: ["Last-Event-ID"], response: .events(Output.self))
        return handle
    }

    /// Adds the routes and event handlers of the streams. Those of a partitioned component run in its fronts, on the database
    /// of the first partition, so a resharding changes no ID.
    func installStreams(migrations: [SQLMigration]) throws {
        guard !parts.streams.isEmpty else { return }
        guard migrations.contains(where: { $0.label == StreamTables.migrations[0].label }) else {
            throw AppError("\(instance.component) has a stream; add `StreamTables.migrations` to its `migrations`")
        }
        let home: any SQLDatabase = partition == nil ? database : storedDatabases.first ?? database
        let hub = StreamHub(log: StreamLog(database: home, clock: clock), store: store, time: time, logger: logger)
        declare { $0.streamHub = hub }
        transients.withLock { $0 = TransientSender(to: hub, reach: transientReach, logger: logger) }
        // The owner of a partition has no clients, and only sends.
        if partition == nil { run(hub.services) }
        endRouteMiddleware()
        for stream in parts.streams {
            router.get(RouterPath(stream.path)) { try await stream.respond(to: $0, $1, from: hub) }
            declare { $0.audiences["GET \(RouterPath(stream.path))"] = stream.audience.audience }
            for topic in stream.topics { subscribe(stream, to: topic, feeding: hub) }
        }
    }

    private var transientReach: TransientSender.Reach {
        guard Simulation.world == nil, let settings = environment.runtime()?.settings else { return .test }
        let isAlone: Bool = settings.controlPlane == nil && !settings.usesPostgresEngines
        return isAlone && partition == nil ? .ownHub : .allProcesses
    }

    /// Makes the handler of a topic store the messages of a stream after its other work.
    private func subscribe(_ stream: DeclaredStream, to topic: String, feeding hub: StreamHub) {
        let subscription = EventSubscription(of: instance.component, to: topic)
        let earlier: EventHandler? = parts.handlers.first { $0.subscription == subscription }
        let append: @Sendable (ArraySlice<Message>) async throws -> Void = { events in
            try await hub.feed.append(events.compactMap(stream.addition))
        }
        let handle: @Sendable (Message) async throws -> Void = { message in
            try await earlier?.handle(message)
            try await append([message])
        }
        let probe: Subscriber.Probe = { _ in _ = try await hub.log.database.query("SELECT 1") }
        var handler = EventHandler(
            subscription: subscription, handle: handle, probe: earlier?.probe ?? probe,
            isTransactional: earlier?.isTransactional ?? false)
        if earlier == nil || earlier?.sequence != nil {
            handler.sequence = { messages in
                let count: Int = try await earlier?.sequence?(messages) ?? messages.count
                try await append(messages[..<count])
                return count
            }
        }
        declare { $0.handlers = $0.handlers.filter { $0.subscription != subscription } + [handler] }
    }
}
