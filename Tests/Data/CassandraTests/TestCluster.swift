import ApusResilience
import Foundation
import Logging
import TestSupport
import Testing

@testable import ApusCassandra

/// The nodes of Tests/Data/Peers/Cassandra/server.py, with the keyspace `shop` and its table `t (k, v)`.
final class TestCluster: Sendable {
    /// A statement as a node saw it.
    struct Seen {
        let node: Int
        let wasReplica: Bool
        let level: CQLConsistency?
        let timestamp: Int64
    }

    let ports: [Int]
    private let program: BackgroundProgram
    private let control: CassandraClient
    private let start: String
    private let parameters: [String]

    /// - Parameters:
    ///   - places: the data center and rack of each node.
    ///   - start: of its URLs, up to the host.
    init(
        _ places: [String] = ["a/1", "a/2", "a/3"], copies: String = "'a': 3", arguments: [String] = [],
        start: String = "cassandra://", parameters: [String] = []
    ) async throws {
        let free = try await freePorts(places.count + 1)
        let ports = places.indices.map { free[arguments.contains("--old") ? 1 : $0 + 1] }
        (self.ports, self.start, self.parameters) = (ports, start, parameters)
        let environment = ProcessInfo.processInfo.environment
        let cache = environment["XDG_CACHE_HOME"] ?? "\(environment["HOME"] ?? "")/.cache"
        let script = ForeignProgram.tests.appending(path: "Data/Peers/Cassandra/server.py").path
        let words = ["PYTHONPATH=\(cache)/apus/python/cassandra", "python3", "-B", script, "--control", "\(free[0])"]
        program = try BackgroundProgram(words + arguments + zip(ports, places).map { "\($0)/\($1)" })
        control = try patient("cassandra://127.0.0.1:\(free[0])?discover=false")
        try await program.wait(for: "listening")
        let setup = try patient(url(keyspace: ""))
        try await setup.execute(
            "CREATE KEYSPACE shop WITH replication = {'class': 'NetworkTopologyStrategy', \(copies)}")
        try await setup.execute("CREATE TABLE shop.t (k int PRIMARY KEY, v text)")
    }

    /// - Parameter node: the only one to use; nil for all, found by the first.
    func url(at node: Int? = nil, keyspace: String = "shop", _ more: String...) -> String {
        let query = (parameters + more + (node == nil ? [] : ["discover=false"])).joined(separator: "&")
        return "\(start)127.0.0.\((node ?? 0) + 1):\(ports[node ?? 0])/\(keyspace)?\(query)"
    }

    /// One that is connected to all of its nodes.
    func client(at node: Int? = nil, _ change: (inout CassandraSettings) -> Void = { _ in }) async throws
        -> CassandraClient
    {
        let client = try patient(url(at: node), change)
        try await client.awaitNodes()
        return client
    }

    /// Runs commands of `Faults` in order.
    func cause(_ faults: String...) async throws {
        for fault in faults { try await control.execute(fault) }
    }

    /// Since it was last asked.
    @discardableResult
    func seen() async throws -> [Seen] {
        try await control.execute("log").rows.map { row in
            Seen(
                node: try row.value("node"), wasReplica: row["replica"] == .integer(1),
                level: CQLConsistency(rawValue: UInt16(try row.value("level", as: Int.self))),
                timestamp: try row.value("timestamp", as: Int64?.self) ?? 0)
        }
    }

    func connectionsToBusyNodes() async throws -> Int {
        try await control.execute("connections").rows[0].value("count")
    }

    func awaitStatements(_ count: Int) async throws {
        var total = 0
        try await eventually {
            total += try await seen().count
            return total >= count
        }
    }
}

/// Returns a client with timeouts for a busy machine, and without hedging, so that statements can be counted.
func patient(_ url: String, _ change: (inout CassandraSettings) -> Void = { _ in }) throws -> CassandraClient {
    var settings = CassandraSettings()
    (settings.timeout, settings.maxSilence, settings.speculation) = (.seconds(60), .seconds(60), nil)
    change(&settings)
    return try CassandraClient(
        url: url, settings: settings, logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
}

extension CassandraClient {
    func awaitNodes(_ count: Int? = nil) async throws {
        _ = try await topology.plan(for: nil, spreads: false)
        try await eventually { topology.nodes.count { $0.probe() } == count ?? topology.nodes.count }
    }
}

func put(_ key: Int, _ value: String = "x") -> CQLStatement {
    CQLStatement("INSERT INTO t (k, v) VALUES (?, ?)", key, value)
}

func get(_ key: Int) -> CQLStatement { CQLStatement("SELECT v FROM t WHERE k = ?", key) }

@discardableResult
func expectError(
    _ code: CassandraError.Code, mayHaveHappened: Bool = false, naming word: String = ":",
    sourceLocation: SourceLocation = #_sourceLocation, _ body: () async throws -> Any
) async -> CassandraError? {
    let error = await #expect(throws: CassandraError.self, sourceLocation: sourceLocation) { try await body() }
    let isAsExpected = error?.code == code && error?.mayHaveHappened == mayHaveHappened
    #expect(isAsExpected && "\(error as Any)".contains(word), "\(error as Any)", sourceLocation: sourceLocation)
    return error
}
