import ApusPlacement
import ApusPrimitives

/// Decides which connection a call uses, and which connections to open. It does no I/O, and identifies endpoints by
/// their position in the client's list of addresses.
struct Balancer {
    /// The states of a connection (gRPC's `connectivity-semantics-and-api.md`).
    enum State: Hashable {
        /// Not connected. The state becomes `connecting` when a call needs the connection.
        case idle
        /// A connection attempt is running. It ends in `ready` or `transientFailure`.
        case connecting
        /// The connection accepts calls. The state returns to `idle` when the connection ends.
        case ready
        /// The last connection attempt failed. The state returns to `idle` after a backoff.
        case transientFailure
    }

    enum Pick: Hashable {
        /// Use this endpoint. If there is a lease, pass it to `ended` when the call ends.
        case endpoint(Int, EndpointTable.Lease?)
        /// No endpoint is ready yet; pick again after a state change.
        case wait
        /// All endpoints have failed, so a call without wait-for-ready should fail.
        case fail
    }

    private(set) var states: [State] = []
    private var endpoints: [EndpointTable.Endpoint] = []
    /// Balances calls over the ready endpoints; nil for the pick-first policy, which sends all calls to one endpoint.
    private var table: EndpointTable?
    /// The index of the endpoint that gets all calls under the pick-first policy, for as long as it stays ready.
    private var chosen = 0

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

    /// - Parameter key: the routing key for `Balancing.consistentHash`.
    mutating func pick(for key: Bytes? = nil, at now: MonotonicTime) -> Pick {
        guard !states.isEmpty else { return .wait }
        if table == nil {
            if states[chosen] != .ready { chosen = states.firstIndex(of: .ready) ?? chosen }
            if states[chosen] == .ready { return .endpoint(chosen, nil) }
        } else if let lease = try? table?.choose(for: key, at: now) {
            return .endpoint(lease.position, lease)
        } else if states.contains(.ready) {
            return .fail  // All ready endpoints have a weight of zero.
        }
        return states.allSatisfy { $0 == .transientFailure } ? .fail : .wait
    }

    mutating func responded(_ lease: EndpointTable.Lease, at now: MonotonicTime) {
        table?.record(lease, .success, at: now)
    }

    mutating func ended(_ lease: EndpointTable.Lease, _ outcome: EndpointTable.Outcome, at now: MonotonicTime) {
        table?.finish(lease, outcome, at: now)
    }

    /// Returns the idle endpoints to connect to. Under the pick-first policy, only one connection is opened at a time.
    func toConnect() -> [Int] {
        if table != nil { return states.indices.filter { states[$0] == .idle } }
        if states.contains(where: { $0 == .ready || $0 == .connecting }) { return [] }
        return Array(states.indices.filter { states[$0] == .idle }.prefix(1))
    }
}
