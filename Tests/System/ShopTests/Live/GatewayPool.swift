import ApusPrimitives

/// The gateways of a shop, with client-side failover to the next one when the current one does not respond.
final class GatewayPool: Sendable {
    private let state: Locked<(urls: [String], current: Int, failovers: Int)>

    /// - Parameter first: the index of the initial gateway.
    init(_ urls: [String], first: Int = 0) {
        state = Locked((urls, first % urls.count, 0))
    }

    var url: String { state.withLock { $0.urls[$0.current] } }

    /// The number of switches to another gateway.
    var failovers: Int { state.withLock { $0.failovers } }

    func replace(_ urls: [String]) { state.withLock { $0 = (urls, 0, $0.failovers) } }

    /// Switches to the next gateway, unless `url` is no longer the current one.
    func failOver(from url: String) {
        state.withLock { state in
            guard state.urls.count > 1, state.urls[state.current] == url else { return }
            state.current = (state.current + 1) % state.urls.count
            state.failovers += 1
        }
    }
}
