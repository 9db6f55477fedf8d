import ApusChannels
import ApusPrimitives
import NIOCore

/// The open streams of a hub, by their channels.
struct StreamClients: Sendable {
    /// Clients by their event loops, which is nil for those without a direct writer.
    private typealias ByLoop = [ObjectIdentifier?: [ObjectIdentifier: StreamClient]]

    private struct State {
        var all: [ObjectIdentifier: StreamClient] = [:]
        var byChannel: [String: ByLoop] = [:]
        var countsByCaller: [String: Int] = [:]
    }

    static let heartbeat: ByteBuffer = ByteBuffer(string: ":\n\n")

    private let time: TimeSource
    private let state: Locked<State> = Locked(State())

    init(time: TimeSource) { self.time = time }

    var isEmpty: Bool { state.withLock { $0.all.isEmpty } }
    var all: [StreamClient] { state.withLock { Array($0.all.values) } }

    func counts(of caller: String) -> (all: Int, own: Int) {
        state.withLock { ($0.all.count, $0.countsByCaller[caller] ?? 0) }
    }

    func isFollowed(_ channel: String) -> Bool { state.withLock { $0.byChannel[channel] != nil } }

    /// Returns whether it is the only client.
    func add(_ client: StreamClient) -> Bool {
        let id = ObjectIdentifier(client)
        return state.withLock { state in
            state.all[id] = client
            for channel in client.follower.channels {
                state.byChannel[channel, default: [:]][client.loopID, default: [:]][id] = client
            }
            state.countsByCaller[client.follower.caller, default: 0] += 1
            return state.all.count == 1
        }
    }

    func remove(_ client: StreamClient) {
        let id = ObjectIdentifier(client)
        let caller: String = client.follower.caller
        state.withLock { state in
            state.all[id] = nil
            for channel in client.follower.channels {
                state.byChannel[channel]?[client.loopID]?[id] = nil
                if state.byChannel[channel]?[client.loopID]?.isEmpty == true {
                    state.byChannel[channel]?[client.loopID] = nil
                }
                if state.byChannel[channel]?.isEmpty == true { state.byChannel[channel] = nil }
            }
            state.countsByCaller[caller] = state.countsByCaller[caller].flatMap { $0 > 1 ? $0 - 1 : nil }
        }
    }

    func sendHeartbeat() {
        let parcel = StreamClient.Parcel(items: [.heartbeat], text: Self.heartbeat)
        for group in Dictionary(grouping: all, by: \.loopID).values { offer(to: group) { _ in parcel } }
    }

    /// Gives each client the messages of its channels, in the order in which they are passed.
    ///
    /// - Parameter text: returns the whole text of some items, or nil if the tasks of the clients must send them.
    func send(
        _ messages: [(channel: String, item: StreamClient.Item)],
        text: @escaping @Sendable ([StreamClient.Item]) -> ByteBuffer?
    ) {
        let places: [String: [Int]] = Dictionary(grouping: messages.indices) { messages[$0].channel }
        let parcel: @Sendable ([Int]) -> StreamClient.Parcel = { places in
            let items: [StreamClient.Item] = places.map { messages[$0].item }
            return StreamClient.Parcel(items: items, text: text(items))
        }
        for (channel, own) in places {
            guard let byLoop = state.withLock({ $0.byChannel[channel] }) else { continue }
            let shared: StreamClient.Parcel = parcel(own)
            for group in byLoop.values {
                offer(to: group.values) { client in
                    let served: [String] =
                        places.count == 1 ? [] : client.follower.channels.filter { places[$0] != nil }
                    guard served.count > 1 else { return shared }
                    // A client with messages in several channels gets them all with those of its first.
                    return served[0] == channel ? parcel(served.flatMap { places[$0] ?? [] }.sorted()) : nil
                }
            }
        }
    }

    /// Makes one call on the event loop of some clients, which costs much less than waking a task for each.
    private func offer(
        to clients: some Collection<StreamClient> & Sendable,
        parcel: @escaping @Sendable (StreamClient) -> StreamClient.Parcel?
    ) {
        let offer: @Sendable () -> Void = { [time] in
            let now: MonotonicTime = time.now()
            for client in clients { if let own = parcel(client) { client.offer(own, at: now) } }
        }
        if let direct = clients.first?.follower.direct { direct.eventLoop.execute(offer) } else { offer() }
    }
}

extension StreamClient {
    fileprivate var loopID: ObjectIdentifier? { follower.direct.map { ObjectIdentifier($0.eventLoop) } }
}
