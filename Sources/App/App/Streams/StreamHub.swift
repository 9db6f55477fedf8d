import ApusChannels
import ApusPrimitives
import ServiceLifecycle

/// The clients of a component's streams in one process. One poll of the log serves all of them, and none runs without a client.
struct StreamHub: Sendable {
    /// An empty list in the inbox is a heartbeat.
    private typealias Client = (caller: String, channels: [String], inbox: Channel<[StreamLog.Entry]>)

    private struct State {
        var clients: [Client] = []
        /// The clients get the entries after it in their inboxes.
        var position: Int64 = 0
        var nextHeartbeat: MonotonicTime = .zero
    }

    private static let pollInterval: Duration = .milliseconds(200)
    private static let heartbeatInterval: Duration = .seconds(15)
    /// A client that falls further behind is disconnected, and resumes from the log.
    static let maxBufferedPages: Int = 32
    /// The second half of the slots is kept for callers that have fewer streams than this.
    private static let maxStreamsOfCaller: Int = 16

    let log: StreamLog
    let time: TimeSource
    let logger: Logger
    /// The settings that the public port gives it.
    let port: Locked<(maxClients: Int, authenticate: Caller.Authenticate?)> = Locked((0, nil))
    private let state: Locked<State> = Locked(State())
    private let arrivals: Channel<Void> = Channel(capacity: 1)

    /// It runs on the machine's clock, so that it does not hold up that of a test.
    var poller: PeriodicWork {
        PeriodicWork(name: "polling the streams", pause: { Self.pollInterval }, logger: logger) {
            while try await self.poll() {}
        }
    }

    /// Returns nil if there is a slot for another stream of this `RequestLimit.client`.
    func rejection(of caller: String) -> Problem? {
        let slots: Int = port.withLock { $0.maxClients }
        let clients: [Client] = state.withLock { $0.clients }
        if clients.count >= slots { return .unavailable("There are too many open streams.", retryAfter: .seconds(5)) }
        let half: Int = (slots + 1) / 2
        let own: Int = clients.count(where: { $0.caller == caller })
        guard clients.count >= half, own >= min(half, Self.maxStreamsOfCaller) else { return nil }
        return .tooManyRequests("You have too many open streams.", retryAfter: .seconds(5))
    }

    /// Writes the first page and all later entries of the channels, until a shutdown, or until the client is too slow.
    @concurrent
    func follow(
        _ channels: [String], of caller: String, from first: StreamLog.Page,
        write: @concurrent (String) async throws -> Void
    ) async throws {
        let inbox: Channel<[StreamLog.Entry]> = Channel(capacity: Self.maxBufferedPages)
        guard rejection(of: caller) == nil else { return }
        state.withLock { state in
            if state.clients.isEmpty { state.position = first.head }
            state.clients.append((caller, channels, inbox))
        }
        defer { state.withLock { $0.clients.removeAll { $0.inbox === inbox } } }
        _ = arrivals.trySend(())
        async let _ = Self.closeAtShutdown(inbox)
        try await write(Self.text(of: first))
        var page: StreamLog.Page = first
        // The poll may have passed the first page before the inbox was added, so at least one more is read.
        repeat {
            guard !inbox.isClosed, let next = try await log.page(after: page.end, of: channels) else { return }
            if next.end > page.end { try await write(Self.text(of: next)) }
            page = next
        } while page.end < page.head
        while let entries = try await inbox.receive() {
            let text: String = entries.filter { $0.id > page.end }.map(Self.text(ofEntry:)).joined()
            try await write(text.isEmpty ? ":\n\n" : text)
        }
    }

    /// It ends with an ID, so that a client can resume before its first message.
    static func text(of page: StreamLog.Page) -> String {
        page.entries.map(text(ofEntry:)).joined() + "id: \(page.end)\nretry: 1000\n\n"
    }

    /// The data is compact JSON, which has no line ends.
    private static func text(ofEntry entry: StreamLog.Entry) -> String { "id: \(entry.id)\ndata: \(entry.data)\n\n" }

    private static func closeAtShutdown(_ inbox: Channel<[StreamLog.Entry]>) async -> Bool {
        try? await gracefulShutdown()
        return inbox.close()
    }

    /// Distributes one page, and returns whether the log has more.
    private func poll() async throws -> Bool {
        while state.withLock({ $0.clients.isEmpty }) { _ = try await arrivals.receive() }
        let position: Int64 = state.withLock { $0.position }
        guard let page = try await log.page(after: position, of: nil) else {
            for client in state.withLock({ exchange(&$0.clients, with: []) }) { client.inbox.close() }
            return false
        }
        let now: MonotonicTime = time.now()
        let (clients, isHeartbeat): ([Client], Bool) = state.withLock { state in
            // All clients may have left during the read, and a new one may have set another position.
            guard state.position == position else { return ([], false) }
            state.position = page.end
            let isDue: Bool = now >= state.nextHeartbeat
            if isDue { state.nextHeartbeat = now + Self.heartbeatInterval }
            return (isDue || page.end > position ? state.clients : [], isDue)
        }
        let byChannel: [String: [StreamLog.Entry]] = Dictionary(grouping: page.entries, by: \.channel)
        for (_, channels, inbox) in clients {
            let entries: [StreamLog.Entry] = channels.flatMap { byChannel[$0] ?? [] }.sorted { $0.id < $1.id }
            if isHeartbeat || !entries.isEmpty, !inbox.trySend(entries).isSent { inbox.close() }
        }
        return page.end < page.head
    }
}
