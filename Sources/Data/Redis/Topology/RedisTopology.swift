import ApusPrimitives
import ApusResilience
import Logging

/// Knows the primaries, and finds them again when they change.
final class RedisTopology: Sendable {
    private struct State {
        var map: ServerMap?
        /// The nodes of `map.primaries`, in that order.
        var primaries: [RedisNode] = []
        /// All nodes, including those that a redirect has named.
        var nodes: [RedisEndpoint: RedisNode] = [:]
        var search: Signal<Void>?
        var searched = MonotonicTime(nanoseconds: .min)
        var isClosed = false
    }

    /// The minimum interval between searches, however many commands fail.
    private static let minSearchInterval = Duration.milliseconds(100)
    private static let closed = RedisError(.closed, "the client is closed")

    let dialer: RedisDialer
    private let logger: Logger
    private let state = Locked(State())

    init(dialer: RedisDialer, logger: Logger) { (self.dialer, self.logger) = (dialer, logger) }

    var isCluster: Bool { state.withLock { $0.map?.isCluster ?? false } }

    var mayChange: Bool { isCluster || dialer.address.service != nil }

    /// Nil until the first search has ended.
    ///
    /// - Parameter slot: only computed for a cluster.
    func known(for slot: @autoclosure () -> Int?) -> RedisNode? {
        state.withLock { state in
            guard state.primaries.count > 1 else { return state.primaries.first }
            return state.primaries[state.map?.owner(of: slot()) ?? 0]
        }
    }

    func node(for slot: @autoclosure () -> Int?) async throws -> RedisNode {
        if let node = known(for: slot()) { return node }
        try await search().value
        guard let node = known(for: slot()) else { throw Self.closed }
        return node
    }

    func node(at endpoint: RedisEndpoint) throws(RedisError) -> RedisNode {
        try state.withLock { state throws(RedisError) in try node(at: endpoint, in: &state) }
    }

    func primaries() async throws -> [RedisNode] {
        _ = try await node(for: nil)
        return state.withLock { $0.primaries }
    }

    /// Starts a search if the primaries can change. Call it after a failure that a failover would explain.
    func suspect() {
        if mayChange { search() }
    }

    /// Starts a search for the primaries, unless one is running.
    @discardableResult
    func search() -> Signal<Void> {
        let (search, start) = state.withLock { state -> (Signal<Void>, MonotonicTime?) in
            if let search = state.search { return (search, nil) }
            let search = Signal<Void>()
            state.search = search
            return (search, state.searched + Self.minSearchInterval)
        }
        guard let start else { return search }
        // The search has its own timeouts and outlives its caller, so that short deadlines cannot keep it from ending.
        Task {
            var outcome = Result<Void, any Error>.success(())
            do {
                try await TimeSource.continuous.sleep(until: start)
                try adopt(await find())
            } catch {
                outcome = .failure(error)
            }
            state.withLock { ($0.search, $0.searched) = (nil, TimeSource.continuous.now()) }
            search.settle(outcome)
        }
        return search
    }

    func close() {
        let nodes = state.withLock { state in
            (state.isClosed, state.map, state.primaries) = (true, nil, [])
            return exchange(&state.nodes, with: [:])
        }
        for node in nodes.values { node.close(because: Self.closed) }
    }

    private func node(at endpoint: RedisEndpoint, in state: inout State) throws(RedisError) -> RedisNode {
        guard !state.isClosed else { throw Self.closed }
        let node = state.nodes[endpoint] ?? RedisNode(endpoint, dialer: dialer)
        state.nodes[endpoint] = node
        return node
    }

    private func find() async throws -> ServerMap {
        let (known, isClosed) = state.withLock { ($0.map, $0.isClosed) }
        guard !isClosed else { throw Self.closed }
        let address = dialer.address
        var candidates: [RedisEndpoint] = []
        // Ask cluster nodes in random order, since a partitioned one keeps its old map. The last sentinel comes first.
        let primaries = address.service == nil ? known?.primaries.shuffled() ?? [] : []
        for endpoint in primaries + (known?.informants ?? []) + address.seeds where !candidates.contains(endpoint) {
            candidates.append(endpoint)
        }
        if let service = address.service {
            return try await Sentinels(dialer: dialer, service: service).map(askingAmong: candidates)
        }
        return try await firstResponse(among: candidates) { [self] endpoint in
            let node = try node(at: endpoint)
            let connection = try await node.connection()
            guard node.isCluster else { return ServerMap(primary: endpoint) }
            let slots = try await connection.send(RedisCommand("CLUSTER", "SLOTS"), until: dialer.deadline)
            return try ServerMap(slots: slots, from: endpoint)
        }
    }

    private func adopt(_ map: ServerMap) throws(RedisError) {
        let (before, retired) = try state.withLock { state throws(RedisError) in
            let before = state.map?.primaries
            state.primaries = try map.primaries.map { endpoint throws(RedisError) in try node(at: endpoint, in: &state)
            }
            state.map = map
            // A former primary may hang, and its callers should not wait for it. Other nodes may be taking over a slot.
            let isCrowded =
                state.nodes.count > 2 * (map.primaries.count + map.informants.count) + dialer.address.seeds.count
            let retired = state.nodes.values.filter {
                !map.primaries.contains($0.endpoint) && (isCrowded || before?.contains($0.endpoint) == true)
            }
            for node in retired { state.nodes[node.endpoint] = nil }
            return (before, retired)
        }
        for node in retired { node.close() }
        if let before, before.sorted() != map.primaries.sorted() {
            logger.notice(
                "the primaries of Redis have changed", metadata: ["now": "\(map.primaries)", "before": "\(before)"])
        }
    }
}
