import ApusPrimitives

/// The nodes of a cluster, and the replicas of each token in the local data center.
struct TokenRing: Sendable {
    struct Member: Hashable, Sendable {
        let endpoint: HostPort
        let dataCenter: String
        let rack: String
        /// Empty if the partitioner is not Murmur3.
        let tokens: [Int64]
    }

    enum Strategy: Hashable, Sendable {
        case simple(copies: Int)
        case networkTopology(copies: [String: Int])

        /// Nil for a strategy that is not known, whose keys then go to any node.
        init?(_ replication: [String: String]) {
            // With transient replicas a count reads "3/1".
            let counts = replication.compactMapValues { Int($0.prefix { $0 != "/" }) }
            switch replication["class"]?.split(separator: ".").last {
            case "SimpleStrategy": self = .simple(copies: counts["replication_factor"] ?? 0)
            case "NetworkTopologyStrategy": self = .networkTopology(copies: counts)
            default: return nil
            }
        }
    }

    let members: [Member]
    let dataCenter: String
    /// Whether a node reports a version before Cassandra 4, as ScyllaDB also does.
    var hasOldNodes: Bool = false
    /// The endpoints of the members in `dataCenter`.
    let local: [HostPort]
    private let keyspaces: [String: Strategy]
    /// In the order of the tokens.
    private let points: [(token: Int64, member: Int)]
    /// The number of local members that have tokens, and of their racks.
    private let owners: (count: Int, racks: Int)

    init(members: [Member], keyspaces: [String: Strategy], dataCenter: String) {
        (self.members, self.keyspaces, self.dataCenter) = (members, keyspaces, dataCenter)
        let near = members.filter { $0.dataCenter == dataCenter }
        let racks = near.filter { !$0.tokens.isEmpty }.map(\.rack)
        (local, owners) = (near.map(\.endpoint), (racks.count, Set(racks).count))
        points = members.indices.flatMap { index in members[index].tokens.map { (token: $0, member: index) } }
            .sorted { $0.token < $1.token }
    }

    /// The local replicas, in the order of the ring.
    func replicas(of token: Int64, in keyspace: String) -> [HostPort] {
        let chosen: [Int]
        switch keyspaces[keyspace] {
        case nil: return []
        case .simple(let copies): chosen = walk(from: token, count: min(copies, members.count)) { _ in true }
        case .networkTopology(let copies):
            let count = min(copies[dataCenter] ?? 0, owners.count)
            // A rack is repeated only as many times as the number of replicas exceeds the number of racks.
            var (racks, repeats) = (Set<String>(), count - owners.racks)
            chosen = walk(from: token, count: count) { member in
                guard member.dataCenter == dataCenter else { return false }
                if racks.insert(member.rack).inserted { return true }
                repeats -= 1
                return repeats >= 0
            }
        }
        return chosen.filter { members[$0].dataCenter == dataCenter }.map { members[$0].endpoint }
    }

    /// The first `count` members from `token` on that `accept` takes. A member owns the range that ends with its token.
    private func walk(from token: Int64, count: Int, accept: (Member) -> Bool) -> [Int] {
        var (low, high) = (0, points.count)
        while low < high {
            let middle = (low + high) / 2
            if points[middle].token < token { low = middle + 1 } else { high = middle }
        }
        var chosen: [Int] = []
        for step in points.indices {
            guard chosen.count < count else { break }
            let member = points[(low + step) % points.count].member
            if !chosen.contains(member), accept(members[member]) { chosen.append(member) }
        }
        return chosen
    }
}
