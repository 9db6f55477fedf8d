import ApusChannels
import ApusCoordination
import ApusObservability
import ApusPrimitives
import ServiceLifecycle

import struct NIOCore.ByteBuffer

/// The clients of a component's streams in one process. `StreamFeed` gives it their messages.
struct StreamHub: Sendable {
    /// The settings that the public port gives a hub.
    struct Port: Sendable {
        var maxClients: Int = 0
        var authenticator: RequestAuthenticator?
        var middleware: [any MiddlewareProtocol<Request, Response, ServiceContext>] = []
        /// The time limit for one check of a client's permission.
        var timeout: Duration = .seconds(10)
    }

    /// The party that follows a stream.
    struct Follower: Sendable {
        /// Its `RequestLimit.client`.
        let caller: String
        let user: String?
        let channels: [String]
        var direct: DirectBodyWriter?
        /// Throws if it may no longer follow the channels.
        let check: @Sendable () async throws -> Void
    }

    private static let tickInterval: Duration = .milliseconds(200)
    private static let heartbeatInterval: Duration = .seconds(15)
    /// The second half of the slots is kept for callers that have fewer streams than this.
    private static let maxStreamsOfCaller: Int = 16
    /// A client gets no message without a check of its permission that is at most this old.
    static let checkInterval: Duration = .seconds(3)
    static let maxConcurrentChecks: Int = 32
    /// Nothing leaks to a client that gets no messages, so such clients are checked less often if there are many.
    static let maxIdleChecksPerSecond: Int = 200

    let log: StreamLog
    let feed: StreamFeed
    let port: Locked<Port> = Locked(Port())
    private let clients: StreamClients
    let messages: StreamMessages
    private let store: any CoordinationStore
    private let time: TimeSource
    private let logger: Logger
    private let nextHeartbeat: Locked<MonotonicTime> = Locked(.zero)
    private let arrivals: Channel<Void> = Channel(capacity: 1)
    private let checks: Semaphore = Semaphore(permits: maxConcurrentChecks)

    init(log: StreamLog, store: any CoordinationStore, time: TimeSource, logger: Logger) {
        self.log = log
        self.store = store
        self.time = time
        self.logger = logger
        clients = StreamClients(time: time)
        messages = StreamMessages(of: log)
        feed = StreamFeed(of: log, messages: messages, to: clients, logger: logger)
    }

    /// They run on the machine's clock, so that they do not hold up that of a test.
    var services: [any Service] {
        let ticker = PeriodicWork(name: "checking the streams", pause: { Self.tickInterval }, logger: logger) {
            try await self.tick()
        }
        return feed.services + [ticker, EndedStreams(store: store, logger: logger, end: end(usersWithKeys:))]
    }

    /// Takes the settings of the public port, whose limits this number of hubs share equally.
    func configure(
        _ settings: HostSettings, middleware: [any MiddlewareProtocol<Request, Response, ServiceContext>],
        sharedBy hubs: Int
    ) {
        // Streams leave half of the connections to other requests.
        let new: Port = Port(
            maxClients: min(settings.maxConnections, FileLimit.forConnections) / 2 / hubs,
            authenticator: RequestAuthenticator(settings, remembersCallers: false), middleware: middleware,
            timeout: settings.requestTimeout)
        port.withLock { $0 = new }
        messages.setCapacity(bytes: StreamMessages.maxCachedBytes / hubs)
    }

    /// Returns nil if there is a slot for another stream of this `RequestLimit.client`.
    func rejection(of caller: String) -> Problem? {
        let slots: Int = port.withLock { $0.maxClients }
        let (all, own): (Int, Int) = clients.counts(of: caller)
        if all >= slots { return .unavailable("There are too many open streams.", retryAfter: .seconds(5)) }
        let half: Int = (slots + 1) / 2
        guard all >= half, own >= min(half, Self.maxStreamsOfCaller) else { return nil }
        return .tooManyRequests("You have too many open streams.", retryAfter: .seconds(5))
    }

    /// Writes the first page and all later entries of the channels, until the client is ended or too slow.
    ///
    /// - Throws: the error of a check of its permission, of the log, or of `write`.
    @concurrent
    func follow(
        _ follower: Follower, from first: StreamLog.Page, write: @concurrent (ByteBuffer) async throws -> Void
    ) async throws {
        guard rejection(of: follower.caller) == nil else { return }
        let client = StreamClient(follower, at: time.now())
        feed.add(client, at: first.head)
        _ = arrivals.trySend(())
        defer {
            client.end()
            clients.remove(client)
        }
        try await withGracefulShutdownHandler {
            try await serve(client, from: first, write: write)
        } onGracefulShutdown: {
            client.end()
        }
    }

    @concurrent
    private func serve(
        _ client: StreamClient, from first: StreamLog.Page, write: @concurrent (ByteBuffer) async throws -> Void
    ) async throws {
        @concurrent func writePermitted(_ chunk: ByteBuffer) async throws {
            try await checkIfDue(client)
            try await write(chunk)
        }
        try await send(first, to: writePermitted)
        var page: StreamLog.Page = first
        // The feed may have passed the first page before the client was added, so at least one more is read.
        repeat {
            let channels: [String] = client.follower.channels
            guard !client.isEnded, let next = try await log.page(after: page.end, of: channels, connectedAt: first.head)
            else { return }
            if next.end > page.end { try await send(next, to: writePermitted) }
            page = next
        } while page.end < page.head
        while let items = try await client.nextTurn(after: page.end) {
            if items.isEmpty { try await checkIfDue(client) }
            var ids: [Int64] = []
            for item in items {
                switch item {
                case .stored(let id): if id > page.end { ids.append(id) }
                case .heartbeat: try await write(StreamClients.heartbeat)
                case .transient(let text):
                    try await messages.send(exchange(&ids, with: []), to: writePermitted)
                    try await writePermitted(text)
                }
            }
            try await messages.send(ids, to: writePermitted)
        }
    }

    /// Writes the messages of a page until one reaches `maxBytes`, and then an ID, from which a client can resume even
    /// before its first message.
    @concurrent
    func send(
        _ page: StreamLog.Page, maxBytes: Int = .max, to write: @concurrent (ByteBuffer) async throws -> Void
    ) async throws {
        let count: Int = try await messages.send(page.entries.map(\.id), maxBytes: maxBytes, to: write)
        let end: Int64 = count == page.entries.count ? page.end : page.entries[count - 1].id
        try await write(ByteBuffer(string: "id: \(end)\nretry: 1000\n\n"))
    }

    private func checkIfDue(_ client: StreamClient) async throws {
        if time.now() - client.checked >= Self.checkInterval {
            let timeout: Duration = port.withLock { $0.timeout }
            try await checks.withPermit { try await Deadline.within(timeout, on: time, client.follower.check) }
            client.checked = time.now()
        }
        if client.isEnded { throw CancellationError() }
    }

    private func end(usersWithKeys keys: Set<Bytes>) {
        for client in clients.all {
            if let user = client.follower.user, keys.contains(EndedStreams.key(of: user)) { client.end() }
        }
    }

    /// Sends the heartbeats, and has the idle clients check their permission, so that a stream without messages ends too.
    private func tick() async throws {
        while clients.isEmpty { _ = try await arrivals.receive() }
        let all: [StreamClient] = clients.all
        let interval: Duration = max(Self.checkInterval, .seconds(all.count) / Self.maxIdleChecksPerSecond)
        let now: MonotonicTime = time.now()
        for client in all where now - client.checked >= interval { client.wake() }
        guard now >= nextHeartbeat.withLock({ $0 }) else { return }
        nextHeartbeat.withLock { $0 = now + Self.heartbeatInterval }
        clients.sendHeartbeat()
    }
}
