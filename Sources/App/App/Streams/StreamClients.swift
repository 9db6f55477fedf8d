import ApusChannels
import ApusPrimitives
import NIOCore

/// The open streams of a hub, by their channels.
struct StreamClients: Sendable {
    private typealias Delivery = (client: StreamClient, parcel: StreamClient.Parcel)

    private struct State {
        var all: [ObjectIdentifier: StreamClient] = [:]
        var byChannel: [String: [ObjectIdentifier: StreamClient]] = [:]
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
            for channel in client.follower.channels { state.byChannel[channel, default: [:]][id] = client }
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
                state.byChannel[channel]?[id] = nil
                if state.byChannel[channel]?.isEmpty == true { state.byChannel[channel] = nil }
            }
            state.countsByCaller[caller] = state.countsByCaller[caller].flatMap { $0 > 1 ? $0 - 1 : nil }
        }
    }

    func sendHeartbeat() {
        let parcel = StreamClient.Parcel(items: [.heartbeat], text: Self.heartbeat)
        deliver(all.map { ($0, parcel) })
    }

    /// Gives each client the messages of its channels, in the order in which they are passed.
    ///
    /// - Parameter text: returns the whole text of some items, or nil if the tasks of the clients must send them.
    func send(_ messages: [(channel: String, item: StreamClient.Item)], text: ([StreamClient.Item]) -> ByteBuffer?) {
        let places: [String: [Int]] = Dictionary(grouping: messages.indices) { messages[$0].channel }
        func parcel(of places: [Int]) -> StreamClient.Parcel {
            let items: [StreamClient.Item] = places.map { messages[$0].item }
            return StreamClient.Parcel(items: items, text: text(items))
        }
        var deliveries: [Delivery] = []
        for (channel, own) in places {
            guard let clients = state.withLock({ $0.byChannel[channel] }) else { continue }
            let shared: StreamClient.Parcel = parcel(of: own)
            for client in clients.values {
                let served: [String] = places.count == 1 ? [] : client.follower.channels.filter { places[$0] != nil }
                if served.count < 2 {
                    deliveries.append((client, shared))
                } else if served[0] == channel {
                    deliveries.append((client, parcel(of: served.flatMap { places[$0] ?? [] }.sorted())))
                }
            }
        }
        deliver(deliveries)
    }

    /// Makes one call on each event loop, which costs much less than waking a task for each client.
    private func deliver(_ deliveries: [Delivery]) {
        let byLoop: [ObjectIdentifier?: [Delivery]] = Dictionary(grouping: deliveries) {
            $0.client.follower.direct.map { ObjectIdentifier($0.eventLoop) }
        }
        for group in byLoop.values {
            let offer: @Sendable () -> Void = { [time] in
                let now: MonotonicTime = time.now()
                for (client, parcel) in group { client.offer(parcel, at: now) }
            }
            if let direct = group[0].client.follower.direct { direct.eventLoop.execute(offer) } else { offer() }
        }
    }
}
