/// Limits the connections of a listener. Unauthenticated connections have a separate limit, and a new one always gets a
/// slot, so that an attacker can neither take a peer's slot nor block a peer's handshake.
package struct LinkAdmission<Connection> {
    package let maxAuthenticated: Int
    package let maxUnauthenticated: Int

    /// The unauthenticated connections by source address, oldest first.
    private var unauthenticated: [String: [(id: Int, connection: Connection)]] = [:]
    private var unauthenticatedCount = 0
    /// The authenticated connections by ID. IDs increase with each connection.
    package private(set) var authenticated: [Int: Connection] = [:]
    private var lastID = 0

    package init(maxAuthenticated: Int, maxUnauthenticated: Int) {
        (self.maxAuthenticated, self.maxUnauthenticated) = (maxAuthenticated, maxUnauthenticated)
    }

    /// All connections, in no particular order.
    package var connections: [Connection] {
        unauthenticated.values.flatMap { $0.map(\.connection) } + authenticated.values
    }

    /// Adds an unauthenticated connection. At the bound it evicts the oldest one of the source that has the most.
    package mutating func admit(_ connection: Connection, from source: String) -> (id: Int, evicted: Connection?) {
        var evicted: Connection?
        if unauthenticatedCount >= maxUnauthenticated,
            let busiest = unauthenticated.max(by: {
                ($0.value.count, $1.value[0].id) < ($1.value.count, $0.value[0].id)
            })
        {
            evicted = takeUnauthenticated(busiest.value[0].id, from: busiest.key)
        }
        lastID += 1
        unauthenticated[source, default: []].append((lastID, connection))
        unauthenticatedCount += 1
        return (lastID, evicted)
    }

    /// Returns false if the connection was evicted, or if there is no slot for it.
    package mutating func authenticate(_ id: Int, from source: String) -> Bool {
        if authenticated[id] == nil, authenticated.count < maxAuthenticated {
            authenticated[id] = takeUnauthenticated(id, from: source)
        }
        return isAuthenticated(id)
    }

    package func isAuthenticated(_ id: Int) -> Bool { authenticated[id] != nil }

    package mutating func remove(_ id: Int, from source: String) {
        if authenticated.removeValue(forKey: id) == nil { _ = takeUnauthenticated(id, from: source) }
    }

    private mutating func takeUnauthenticated(_ id: Int, from source: String) -> Connection? {
        guard let index = unauthenticated[source]?.firstIndex(where: { $0.id == id }) else { return nil }
        let taken = unauthenticated[source]?.remove(at: index)
        if unauthenticated[source]?.isEmpty == true { unauthenticated[source] = nil }
        unauthenticatedCount -= 1
        return taken?.connection
    }
}

extension LinkAdmission: Sendable where Connection: Sendable {}
