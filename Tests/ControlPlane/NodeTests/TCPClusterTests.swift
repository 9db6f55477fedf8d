import ApusNode
import ApusPrimitives
import ApusRaft
import TestSupport
import Testing

/// Three nodes over real sockets.
@Suite struct TCPClusterTests {
    @Test func `connections drop repeatedly, and every proposal takes effect once`() async throws {
        let ports = try await freePorts(3)
        let proxies = Locked<[DroppingProxy]>([])
        // Each node is reached through a proxy that can drop its connections.
        var proxyPorts: [Int] = []
        for port in ports {
            let proxy = try await DroppingProxy.start(to: port)
            proxies.withLock { $0.append(proxy) }
            proxyPorts.append(proxy.port)
        }
        let (listening, reached) = (ports, proxyPorts)
        let cluster = Cluster(
            transport: { id in
                let place = Int(id.rawValue - 1)
                // Safe: the address is well-formed.
                return try! TCPTransport(
                    listeningOn: "127.0.0.1:\(listening[place])", advertised: "127.0.0.1:\(reached[place])",
                    cluster: "test", settings: .quick, logger: .silent)
            }, address: { "127.0.0.1:\(reached[Int($0.rawValue - 1)])" })
        try await withCluster(cluster) { cluster in
            _ = try await cluster.leader()
            let done = Locked(0)
            try await cluster.whileTicking {
                try await withThrowingTaskGroup { group in
                    for node in cluster.nodes {
                        group.addTask {
                            for step in 0..<40 {
                                _ = try await node.write("\(node.id)/\(step)")
                                let count = done.withLock { count in
                                    count += 1
                                    return count
                                }
                                if count % 20 == 0 { proxies.withLock { $0[count / 20 % 3] }.dropConnections() }
                            }
                        }
                    }
                    try await group.waitForAll()
                }
            }
            let lines = try await cluster.converge(120)
            #expect(lines.count == 120)
            #expect(Set(lines).count == 120)
            #expect(proxies.withLock { $0.reduce(0) { $0 + $1.cuts } } > 0)
        }
        for proxy in proxies.withLock({ $0 }) { await proxy.stop() }
    }
}
