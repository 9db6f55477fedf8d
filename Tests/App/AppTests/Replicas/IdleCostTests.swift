import ApusCoordination
import ApusKV
import ApusObservability
import ApusPrimitives
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

@Suite(.tags(.system), .timeLimit(.minutes(5))) struct IdleCostTests {
    private static let windowSeconds = 20
    private static let maxTransactionsPerSecond = 2
    private static let maxBytesPerSecond = 1_000_000_000 / (30 * 86_400)

    @Test(.tags(.prove)) func `idle replicas make two transactions a second at most, and still notice work`()
        async throws
    {
        // Both mostly wait, so they share their time.
        async let direct: Void = checkReplicas(isPooled: false)
        try await checkReplicas(isPooled: true)
        try await direct
    }

    private func checkReplicas(isPooled: Bool) async throws {
        let server = try await PostgresServer.shared
        let pooler = isPooled ? try await PgBouncer(before: server) : nil
        defer { pooler?.stop() }
        let database = try await String(server.newDatabase().split(separator: "/").last ?? "")
        var proxies: [CountingProxy] = []
        var replicas: [Replica] = []
        defer { for proxy in proxies { proxy.stop() } }
        for _ in 0..<2 {
            let proxy = try await CountingProxy(before: pooler?.port ?? server.port)
            proxies.append(proxy)
            replicas.append(try await Replica.start(Resort.self, proxy.url(database)))
        }

        // The setup of a further connection may fall into a window, so any one of them will do.
        var expensive = proxies
        try? await eventually(within: .seconds(120)) {
            for context in replicas.flatMap(\.app.contexts) { #expect(await context.health.report(.readiness).isUp) }
            expensive.removeAll { proxy in
                guard let cost = proxy.cost(ofLast: Self.windowSeconds) else { return false }
                return cost.transactions <= Self.windowSeconds * Self.maxTransactionsPerSecond
                    && (isPooled || cost.bytes <= Self.windowSeconds * Self.maxBytesPerSecond)
            }
            return expensive.isEmpty
        }
        let excessiveCosts = expensive.map { $0.cost(ofLast: Self.windowSeconds) }
        #expect(excessiveCosts.isEmpty, "behind a pooler: \(isPooled)")

        var changes = try await replicas[1]["rooms"].store.watch(.key("news")).makeAsyncIterator()
        try await replicas[0]["rooms"].store.put("news", "on")
        #expect(try await changes.next()?.events.map(\.kv.value) == ["on"])
        try await replicas[0]["reception"].enqueueStay("ada")
        try await replicas[0]["rooms"].database.transaction { try $0.publish(Hotel.left, "ada") }
        for name in ["rooms", "laundry"] {
            try await eventually { try await replicas[1][name].journal().contains("ada") }
        }
        for replica in replicas { try await replica.stop() }
    }
}

/// Adds a job, a schedule and a stream to the saga, the setting and the event of `Hotel`.
private struct Resort: App {
    static let components: [any Component.Type] = Hotel.components + [Garden.self, Lobby.self]

    struct Garden: Component {
        static let migrations: [SQLMigration] = BackgroundTables.migrations

        static func build(_ app: ComponentContext) {
            app.job(JobKind<String>("water")) { _, _ in }
            app.every(.seconds(3_600), "mow") {}
        }
    }

    struct Lobby: Component {
        static let migrations: [SQLMigration] = StreamTables.migrations
        static let subscriptions: [any AnyEvent] = [Hotel.left]

        static func build(_ app: ComponentContext) {
            app.stream("GET /departures", of: Hotel.left, as: String.self, to: .anyone) { [.toEveryone($0)] }
        }
    }
}

/// Runs `counting_proxy.py`.
private struct CountingProxy {
    private let program: BackgroundProgram

    init(before port: Int) async throws {
        let script = ForeignProgram.tests.appending(path: "Support/counting_proxy.py").path
        program = try BackgroundProgram(["python3", script, "\(port)"])
        try await program.wait(for: "is the port")
    }

    func url(_ database: String) -> String {
        "postgres://postgres@127.0.0.1:\(program.output.prefix { $0.isNumber })/\(database)?sslmode=disable"
    }

    /// Returns nil if the proxy has not run for that long.
    func cost(ofLast seconds: Int) -> (transactions: Int, bytes: Int)? {
        // The last line may be incomplete.
        let totals = program.output.split(separator: "\n", omittingEmptySubsequences: false).dropLast()
            .filter { $0.hasPrefix("counted ") }.map { $0.split(separator: " ").compactMap { Int($0) } }
        guard let last = totals.last, let first = totals.dropLast(seconds).last else { return nil }
        return (last[0] - first[0], last[1] - first[1])
    }

    func stop() { kill(program.id, SIGKILL) }
}
