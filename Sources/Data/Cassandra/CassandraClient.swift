import ApusObservability
import ApusPrimitives
import ApusResilience
import ApusRuntime
import Foundation
public import Logging
public import NIOCore
public import NIOPosix
public import ServiceLifecycle
import Synchronization

/// A client of an Apache Cassandra cluster, by version 4 of its native protocol.
///
/// ```swift
/// let cassandra = try CassandraClient(url: "cassandra://localhost/shop")      // run it as a Service
/// try await cassandra.execute("INSERT INTO users (id, name) VALUES (?, ?)", 7, "Ada")
/// for try await row in cassandra.rows(CQLStatement("SELECT name FROM users")) { print(try row.value("name") as String) }
/// ```
///
/// It connects on first use, and reconnects as needed. A statement that was certainly not executed goes to the next
/// node; one whose outcome is unknown only if it `isIdempotent`. Every function throws `CassandraError`, or
/// `CancellationError`, after which the statement may still run.
public final class CassandraClient: Service, Sendable {
    public let settings: CassandraSettings
    let topology: CassandraTopology
    let hedge: Locked<Hedge>?
    /// Limits retries after a node was too slow or too busy, because they add to the load that caused the failure.
    let budget = Locked(RetryBudget("cassandra"))
    let pendingCalls = Atomic(0)

    /// - Parameter url: nil for the variable `CASSANDRA_URL`, or else `cassandra://127.0.0.1:9042`.
    /// - Throws: `.invalid` for the URL, or for a file that it names.
    public init(
        url: String? = nil, settings: CassandraSettings = CassandraSettings(),
        eventLoopGroup: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton,
        logger: Logger = Logger(label: "apus.cassandra")
    ) throws(CassandraError) {
        let variable = ProcessInfo.processInfo.environment["CASSANDRA_URL"].flatMap { $0.isEmpty ? nil : $0 }
        let address = try CassandraAddress(url ?? variable ?? "cassandra://127.0.0.1:9042")
        self.settings = settings
        hedge = settings.speculation.map { Locked(Hedge("cassandra", configuration: $0)) }
        topology = CassandraTopology(
            dialer: try CassandraDialer(address, settings: settings, group: eventLoopGroup), logger: logger.lateBound)
    }

    /// Runs a statement with the default options.
    @discardableResult
    public func execute(_ text: String, _ values: any CQLConvertible...) async throws -> CQLResult {
        try await execute(CQLStatement(text, values: values.map(\.cqlValue)))
    }

    /// Runs a statement. A query returns one page; `rows` returns all. A schema change waits for all live nodes.
    @discardableResult
    public func execute(_ statement: CQLStatement, options: CQLOptions = CQLOptions()) async throws -> CQLResult {
        try await perform([statement], batch: nil, options: options)
    }

    /// Sends 1 to 65,535 writes as one, with one timestamp, to a replica of the first. It is idempotent if all of them are.
    @discardableResult
    public func execute(batch: [CQLStatement], kind: CQLBatchKind = .logged, options: CQLOptions = CQLOptions())
        async throws -> CQLResult
    {
        try await perform(batch, batch: kind, options: options)
    }

    /// The rows of all pages of a query.
    public func rows(_ statement: CQLStatement, options: CQLOptions = CQLOptions()) -> CQLRows {
        CQLRows(client: self, statement: statement, options: options)
    }

    /// Refreshes the token ring even while the client is idle, and closes it at graceful shutdown or cancellation.
    public func run() async throws {
        defer { close() }
        try await runUntilShutdown { [topology] in
            while true {
                topology.maintain()
                try await TimeSource.continuous.sleep(for: .seconds(1))
            }
        }
    }

    /// Ends all connections; calls fail with `.closed` from now on.
    public func close() { topology.close() }
}
