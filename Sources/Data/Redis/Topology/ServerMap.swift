import ApusPrimitives

/// Which primary has which slots. Without a cluster, one has all.
struct ServerMap: Sendable {
    /// In the order of their slots.
    private(set) var primaries: [RedisEndpoint]
    /// Others that can be asked for the map: replicas, or further sentinels.
    var informants: [RedisEndpoint] = []
    /// For each slot an index into `primaries`, or -1; empty without a cluster.
    private var owners: [Int16] = []

    init(primary: RedisEndpoint) { primaries = [primary] }

    /// From the reply of `asked` to `CLUSTER SLOTS`.
    init(slots reply: RedisValue, from asked: RedisEndpoint) throws(RedisError) {
        primaries = []
        owners = Array(repeating: -1, count: HashSlot.count)
        var ranges: [(slots: ClosedRange<Int>, nodes: [RedisEndpoint])] = []
        for range in try reply.elements() {
            let (first, last) = (Int(try range[0].integer()), Int(try range[1].integer()))
            let nodes = try range.elements().dropFirst(2).map { node throws(RedisError) in
                RedisEndpoint(
                    host: try node[0].optional?.text() ?? "", port: Int(try node[1].integer()), namedBy: asked)
            }
            guard 0 <= first, first <= last, last < HashSlot.count, !nodes.isEmpty else {
                throw .unexpected(range, wanted: "a range of slots")
            }
            ranges.append((first...last, nodes))
        }
        for (slots, nodes) in ranges.sorted(by: { $0.slots.lowerBound < $1.slots.lowerBound }) {
            owners.replaceSubrange(slots, with: repeatElement(index(of: nodes[0]), count: slots.count))
            informants += nodes.dropFirst().filter { !informants.contains($0) }
        }
        guard !primaries.isEmpty else { throw .unavailable("the cluster of \(asked) has no slots assigned") }
    }

    var isCluster: Bool { !owners.isEmpty }

    /// Returns an index into `primaries`, or 0 for an unassigned slot, since any primary can redirect or reject it.
    func owner(of slot: Int?) -> Int { isCluster ? max(0, Int(slot.map { owners[$0] } ?? 0)) : 0 }

    private mutating func index(of primary: RedisEndpoint) -> Int16 {
        if let index = primaries.firstIndex(of: primary) { return Int16(index) }
        primaries.append(primary)
        return Int16(primaries.count - 1)
    }
}

extension RedisEndpoint {
    /// An empty or unknown host stands for that of the node that reported it.
    init(host: String, port: Int, namedBy node: RedisEndpoint) {
        self.init(host: host.isEmpty || host == "?" ? node.host : host, port: port)
    }
}

/// A cluster's redirect to the node that has the key: `MOVED 3999 127.0.0.1:6381`, or `ASK` while the slot moves.
struct Redirect {
    let target: RedisEndpoint
    let isTemporary: Bool

    init?(_ error: RedisError, from node: RedisEndpoint) {
        guard ["MOVED", "ASK"].contains(error.code.rawValue), let text = error.message.split(separator: " ").last,
            let address = HostPort(String(text), defaultHost: ""), address.port > 0
        else { return nil }
        target = RedisEndpoint(host: address.host, port: address.port, namedBy: node)
        isTemporary = error.code.rawValue == "ASK"
    }
}
