import ApusChannels
import ApusPrimitives
import ServiceLifecycle

import struct NIOCore.ByteBuffer

/// Passes the new messages of a component's streams to the clients in this process. It reads nothing without a client.
///
/// Entries that this process has appended need no read at all. Those of others are announced by a notification, and polls
/// are the safety net.
struct StreamFeed: Sendable {
    private struct State {
        /// The clients are given the entries after it.
        var position: Int64 = 0
        /// The entries that this process has appended, by the position before them.
        var appended: [Int64: [StreamLog.Entry]] = [:]
        var needsRead: Bool = false
        var lastEntry: ContinuousClock.Instant = .now
    }

    private enum Step {
        case send([StreamLog.Entry])
        case read(after: Int64)
        case wait
    }

    /// The interval of the polls without notifications, until no entry has come for `activeTime`.
    private static let pollInterval: Duration = .milliseconds(200)
    private static let activeTime: Duration = .seconds(10)
    private static let quietPollInterval: Duration = .seconds(2)
    private static let maxAppended: Int = 1_024

    private let log: StreamLog
    private let messages: StreamMessages
    private let clients: StreamClients
    private let logger: Logger
    private let state: Locked<State> = Locked(State())
    private let wakeUps: Channel<Void> = Channel(capacity: 1)

    init(of log: StreamLog, messages: StreamMessages, to clients: StreamClients, logger: Logger) {
        self.log = log
        self.messages = messages
        self.clients = clients
        self.logger = logger
    }

    var services: [any Service] {
        let reader = PeriodicWork(name: "reading the streams", pause: { Self.pollInterval }, logger: logger) {
            try await serve()
        }
        guard log.notifications.isOnServer else { return [reader] }
        let listener = ClosureService {
            await cancelWhenGracefulShutdown {
                async let _ = followSharedPoll()
                await log.notifications.listen(onChange: wake, onTransient: send(transient:))
            }
        }
        return [reader, listener]
    }

    /// - Parameter head: the end of the log when the client has connected.
    func add(_ client: StreamClient, at head: Int64) {
        let isFirst: Bool = state.withLock { state in
            guard clients.add(client) else { return false }
            state = State(position: head)
            return true
        }
        // The reader waits without a timeout while there is no client.
        if isFirst { _ = wakeUps.trySend(()) }
    }

    /// Stores messages, and passes them on. An addition whose source is already in the log is left out.
    func append(_ additions: [StreamLog.Addition]) async throws {
        guard !additions.isEmpty else { return }
        let (previous, new): StreamLog.Appended = try await log.append(additions)
        guard !new.isEmpty, !clients.isEmpty else { return }
        guard new.count <= StreamLog.pageRows else { return wake() }
        for (entry, data) in new where clients.isFollowed(entry.channel) { messages.add(data, id: entry.id) }
        state.withLock { state in
            guard state.appended.count < Self.maxAppended else { return state.needsRead = true }
            state.appended[previous] = new.map(\.entry)
        }
        _ = wakeUps.trySend(())
    }

    func send(transient messages: [StreamLog.Row]) {
        // The data is compact JSON, which has no line ends.
        let followed: [(channel: String, item: StreamClient.Item)] = messages.filter { clients.isFollowed($0.channel) }
            .map { ($0.channel, .transient(ByteBuffer(string: "data: \($0.data)\n\n"))) }
        clients.send(followed, text: self.messages.text)
    }

    private func wake() {
        guard !clients.isEmpty else { return }
        state.withLock { $0.needsRead = true }
        _ = wakeUps.trySend(())
    }

    /// Serves the clients until a read fails.
    private func serve() async throws {
        while true {
            switch nextStep() {
            case .send(let entries): send(entries)
            case .read(let position): try await read(after: position)
            case .wait: try await wait()
            }
        }
    }

    private func nextStep() -> Step {
        state.withLock { state in
            if let entries = state.appended.removeValue(forKey: state.position), let last = entries.last {
                state.position = last.id
                state.lastEntry = .now
                return .send(entries)
            }
            // Any later entries that are left follow a gap.
            let hasGap: Bool = state.appended.keys.contains { [position = state.position] in $0 > position }
            state.appended = [:]
            let needsRead: Bool = exchange(&state.needsRead, with: false) || hasGap
            return needsRead && !clients.isEmpty ? .read(after: state.position) : .wait
        }
    }

    private func send(_ entries: [StreamLog.Entry]) {
        clients.send(entries.map { ($0.channel, .stored(id: $0.id)) }, text: messages.text)
    }

    private func read(after position: Int64) async throws {
        let page: StreamLog.Page?
        do {
            page = try await log.page(after: position, of: nil, connectedAt: .min)
        } catch {
            state.withLock { $0.needsRead = true }
            throw error
        }
        guard let page else {
            for client in clients.all { client.end() }
            return
        }
        let isCurrent: Bool = state.withLock { state in
            // All clients may have left during the read, and a new one may have set another position.
            guard state.position == position else { return false }
            state.position = page.end
            if page.end > position { state.lastEntry = .now }
            if page.end < page.head { state.needsRead = true }
            return true
        }
        guard isCurrent else { return wake() }
        // This read saves one for each channel. If it fails, the clients read their messages themselves.
        _ = try? await messages.load(page.entries.filter { clients.isFollowed($0.channel) }.map(\.id))
        send(page.entries)
    }

    private func wait() async throws {
        guard let interval = pollDelay else { return _ = try await wakeUps.receive() }
        let isWoken: Bool = try await select {
            receive(from: wakeUps) { _ in true }
            timeout(interval) { false }
        }
        if !isWoken { state.withLock { $0.needsRead = true } }
    }

    /// Nil if no poll of its own is needed.
    private var pollDelay: Duration? {
        guard !clients.isEmpty else { return nil }
        guard log.notifications.isOnServer else { return Self.pollInterval }
        let isActive: Bool = .now - state.withLock { $0.lastEntry } < Self.activeTime
        if isActive, !log.notifications.areDelivered { return Self.pollInterval }
        return log.database.sharedPoll == nil ? Self.quietPollInterval : nil
    }

    private func followSharedPoll() async {
        guard let poll = log.database.sharedPoll else { return }
        while !Task.isCancelled {
            await poll.wait { schema in
                guard !clients.isEmpty else { return "FALSE" }
                return
                    "COALESCE((SELECT head FROM \(raw: schema).apus_stream_head), 0) <> \(state.withLock { $0.position })"
            }
            wake()
        }
    }
}
