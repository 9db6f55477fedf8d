import Foundation

/// Real Redis servers in one of the ways in which they are run.
public struct RedisDeployment: Sendable {
    public enum Kind: CaseIterable, Sendable {
        case alone
        /// A primary with two replicas, and three sentinels.
        case sentinel
        /// Three primaries with a replica each.
        case cluster
    }

    public let kind: Kind
    public let url: String
    public let servers: [RedisServer]
    private let sentinels: [RedisServer]

    private static let kept = Dictionary(uniqueKeysWithValues: Kind.allCases.map { ($0, Lazy(kind: $0)) })

    private actor Lazy {
        let kind: Kind
        var started: Task<RedisDeployment, any Error>?

        init(kind: Kind) { self.kind = kind }

        func get() async throws -> RedisDeployment {
            let task = started ?? Task { try await RedisDeployment(kind) }
            started = task
            return try await task.value
        }
    }

    /// A shared deployment, for tests that do not disrupt it.
    public static func shared(_ kind: Kind) async throws -> RedisDeployment {
        guard let lazy = kept[kind] else { throw CancellationError() }
        return try await lazy.get()
    }

    /// - Parameter suspicion: after how many milliseconds of silence a primary is replaced.
    public init(_ kind: Kind, suspicion: Int = 60_000) async throws {
        var (servers, sentinels) = ([RedisServer](), [RedisServer]())
        switch kind {
        case .alone:
            servers = [try await RedisServer()]
            url = servers[0].url
        case .sentinel:
            servers = [try await RedisServer()]
            for _ in 0..<2 { servers.append(try await RedisServer(["replicaof 127.0.0.1 \(servers[0].port)"])) }
            try await Self.waitForReplicas(servers.dropFirst())
            let settings = [
                "monitor main 127.0.0.1 \(servers[0].port) 2", "down-after-milliseconds main \(suspicion)",
                "failover-timeout main 3000",
            ]
            for _ in 0..<3 {
                sentinels.append(try await RedisServer(settings.map { "sentinel " + $0 }, isSentinel: true))
            }
            url = "redis+sentinel://\(sentinels.map { "127.0.0.1:\($0.port)" }.joined(separator: ","))/main"
        case .cluster:
            let settings = ["enabled yes", "port {1}", "node-timeout \(suspicion)", "replica-validity-factor 0"]
            for _ in 0..<6 { servers.append(try await RedisServer(settings.map { "cluster-" + $0 })) }
            try await Self.join(servers)
            url = "redis://" + servers.prefix(2).map { "127.0.0.1:\($0.port)" }.joined(separator: ",")
        }
        (self.kind, self.servers, self.sentinels) = (kind, servers, sentinels)
    }

    /// The server that takes writes of the key.
    public func primary(of key: String) async throws -> RedisServer {
        for server in servers where (try? await server.cli("ROLE"))?.hasPrefix("master") == true {
            if try await !server.cli("EXISTS", key).hasPrefix("MOVED") { return server }
        }
        throw ForeignProgram.Failed(description: "no primary has \(key)")
    }

    /// Returns when enough of them know each other to agree on a failover.
    public func waitUntilRedundant() async throws {
        for sentinel in sentinels {
            try await eventually { try await sentinel.cli("INFO", "sentinel").contains("slaves=2,sentinels=3") }
        }
        for server in servers where kind == .cluster {
            try await eventually { try await server.cli("CLUSTER", "NODES").ranges(of: "slave ").count == 3 }
        }
    }

    private static func join(_ servers: [RedisServer]) async throws {
        for (server, slots) in zip(servers, [("0", "5460"), ("5461", "10922"), ("10923", "16383")]) {
            try await server.cli("CLUSTER", "ADDSLOTSRANGE", slots.0, slots.1)
        }
        for (index, server) in servers.enumerated() {
            try await server.cli("CLUSTER", "SET-CONFIG-EPOCH", "\(index + 1)")
        }
        // Introduce every pair of nodes, because gossip is slow.
        for (index, server) in servers.enumerated() {
            let bus = String(try await server.cli("CONFIG", "GET", "cluster-port").split(separator: "\n")[1])
            for other in servers[..<index] {
                try await other.cli("CLUSTER", "MEET", "127.0.0.1", "\(server.port)", bus)
            }
        }
        for (primary, replica) in zip(servers, servers[3...]) {
            let id = try await primary.cli("CLUSTER", "MYID")
            try await eventually { try await replica.cli("CLUSTER", "REPLICATE", id) == "OK" }
        }
        try await waitForReplicas(servers[3...])
        for server in servers {
            try await eventually { try await server.cli("CLUSTER", "INFO").contains("cluster_state:ok") }
        }
    }

    private static func waitForReplicas(_ replicas: ArraySlice<RedisServer>) async throws {
        for replica in replicas {
            try await eventually { try await replica.cli("INFO", "replication").contains("master_link_status:up") }
        }
    }
}
