import ApusPlacement
import ApusPrimitives

/// Which connection a call takes, and which connections there should be. Pure: states in, decisions out; endpoints are known
/// by their index in the list.
struct Balancer {
    /// The states of a connection (gRPC's `connectivity-semantics-and-api.md`).
    enum State: Hashable {
        /// Not connected, and nobody asked. To `connecting`.
        case idle
        /// To `ready`, or to `transientFailure`.
        case connecting
        /// To `idle` when the connection ends.
        case ready
        /// Waits out its backoff, then to `connecting`.
        case transientFailure
    }

    enum Pick: Hashable {
        /// The lease goes back with `ended`; none with pick-first.
        case endpoint(Int, EndpointTable.Lease?)
        /// None is ready yet; ask again when a state changes.
        case wait
        /// All have failed: a call that fails fast should.
        case fail
    }

    private(set) var states: [State] = []
    private var endpoints: [EndpointTable.Endpoint] = []
    /// Chooses among those that are ready; nil for pick-first.
    private var table: EndpointTable?
    /// The one that pick-first stays with while it is ready.
    private var chosen = 0

    /// - Parameter table: nil for pick-first.
    init(_ table: EndpointTable.Configuration?, seed: UInt64) {
        self.table = table.map { EndpointTable($0, seed: seed) }
    }

    mutating func update(_ endpoints: [EndpointTable.Endpoint], states: [State]) {
        self.endpoints = endpoints
        self.states = states
        chosen = 0
        for index in endpoints.indices { self.endpoints[index].isReady = states[index] == .ready }
        table?.update(self.endpoints)
    }

    mutating func set(_ index: Int, _ state: State) {
        guard states.indices.contains(index) else { return }
        states[index] = state
        guard endpoints[index].isReady != (state == .ready) else { return }
        endpoints[index].isReady.toggle()
        table?.update(endpoints)
    }

    /// - Parameter key: calls with the same one go to the same endpoint, with `Balancing.consistentHash`.
    mutating func pick(for key: Bytes? = nil, at now: MonotonicTime) -> Pick {
        guard !states.isEmpty else { return .wait }
        if table == nil {
            if states[chosen] != .ready { chosen = states.firstIndex(of: .ready) ?? chosen }
            if states[chosen] == .ready { return .endpoint(chosen, nil) }
        } else if let lease = try? table?.choose(for: key, at: now) {
            return .endpoint(lease.position, lease)
        } else if states.contains(.ready) {
            return .fail  // those that are ready have no weight
        }
        return states.allSatisfy { $0 == .transientFailure } ? .fail : .wait
    }

    /// The response to a call has begun.
    mutating func responded(_ lease: EndpointTable.Lease, at now: MonotonicTime) {
        table?.record(lease, .success, at: now)
    }

    /// A call is over.
    mutating func ended(_ lease: EndpointTable.Lease, _ outcome: EndpointTable.Outcome, at now: MonotonicTime) {
        table?.finish(lease, outcome, at: now)
    }

    /// The connections to open now, because a call wants one. With pick-first one at a time, the next when one has failed.
    func toConnect() -> [Int] {
        if table != nil { return states.indices.filter { states[$0] == .idle } }
        if states.contains(where: { $0 == .ready || $0 == .connecting }) { return [] }
        return Array(states.indices.filter { states[$0] == .idle }.prefix(1))
    }

    /// The overall state that a person would be told.
    var overall: State {
        if states.contains(.ready) { return .ready }
        if states.contains(.connecting) { return .connecting }
        if states.contains(.idle) || states.isEmpty { return .idle }
        return .transientFailure
    }
}
