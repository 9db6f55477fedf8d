import ApusChannels
import ApusPrimitives
import Foundation
import TestSupport
import TestTiers
import Testing

@testable import ApusApp

@Suite(.tags(.system), .serialized) struct ReplicatedRunnerTests {
    struct Works: App {
        static let components: [any Component.Type] = [Floor.self]
    }

    struct Item: Codable {
        let name: String
        var tenant = ""
    }

    /// Its attempts last until the test lets them end, even if they are cancelled.
    struct Floor: Component {
        static let migrations = BackgroundTables.migrations
        static let single = JobKind<Item>("single", maxConcurrent: 1)
        static let shared = JobKind<Item>("shared", maxConcurrent: 3, tenant: \.tenant, maxConcurrentPerTenant: 2)
        static let plain = JobKind<Item>("plain", tenant: \.tenant)
        static let nothing = JobKind<Int>("nothing")
        static let log = Locked<[String]>([])
        static let mayEnd = Locked<Set<String>>([])
        static let steps = Locked<WorkflowHandle<Int, Int>?>(nil)

        static func build(_ app: ComponentContext) {
            for kind in [single, shared, plain] {
                app.job(kind) { item, _ in
                    if item.name == "quick" { return }
                    log.withLock { $0.append("+\(item.name)") }
                    let waiting = Task {
                        try await eventually { mayEnd.withLock { $0.contains(item.name) || $0.contains("*") } }
                    }
                    try await withTaskCancellationHandler {
                        try await waiting.value
                    } onCancel: {
                        log.withLock { $0.append("!\(item.name)") }
                    }
                    log.withLock { $0.append("-\(item.name)") }
                }
            }
            app.job(nothing) { _, _ in }
            let handle = app.workflow(
                Workflow("steps") { (start: Int, step) -> Int in
                    var sum = start
                    for _ in 1...3 { sum += try await step("add") { 1 } }
                    return sum
                })
            steps.withLock { $0 = handle }
        }
    }

    init() {
        Floor.log.withLock { $0 = [] }
        Floor.mayEnd.withLock { $0 = [] }
    }

    private var log: [String] { Floor.log.withLock { $0 } }

    private func end(_ name: String) { Floor.mayEnd.withLock { _ = $0.insert(name) } }

    private func enqueue(_ items: [Item], as kind: JobKind<Item>, key: String? = nil, at replica: Replica) async throws
    {
        let floor = replica["floor"]
        try await floor.database.transaction { sql in
            for item in items { try floor.enqueue(kind, item, key: key, in: sql) }
        }
    }

    /// Returns once the replica has claimed whatever it could claim before.
    private func waitForClaim(at replica: Replica) async throws {
        let floor = replica["floor"]
        for _ in 1...2 {
            try await floor.database.transaction { try floor.enqueue(Floor.nothing, 0, in: $0) }
            floor.worker?.wake()
            try await waitForEnd(of: "nothing", at: floor)
        }
    }

    private func waitForEnd(of name: String, at floor: ComponentContext) async throws {
        let open: SQLQuery = "SELECT 1 FROM apus_workflows WHERE name = \(name) AND ended_at_ms IS NULL LIMIT 1"
        try await eventually { try await floor.database.query(open).isEmpty }
    }

    @Test(arguments: [false, true])
    func `a job that another replica replaces or cancels counts until it has stopped`(cancels: Bool) async throws {
        let url = try await PostgresServer.shared.newDatabase()
        let first = try await Replica.start(Works.self, url)
        try await enqueue([Item(name: "a")], as: Floor.single, key: "k", at: first)
        try await eventually { log == ["+a"] }
        let second = try await Replica.start(Works.self, url)
        let floor = second["floor"]
        if cancels {
            #expect(try await floor.database.transaction { try floor.cancel(Floor.single, key: "k", in: $0) })
        }
        try await enqueue([Item(name: "b")], as: Floor.single, key: cancels ? nil : "k", at: second)
        // A renewal of the lease would stop a holder whose job was only replaced, if it took that for a cancellation.
        try await eventually { try await !floor.database.query("SELECT 1 FROM apus_leases").isEmpty }
        if cancels { try await eventually { log.contains("!a") } }
        try await waitForClaim(at: second)
        #expect(log == (cancels ? ["+a", "!a"] : ["+a"]))
        end("*")
        try await waitForEnd(of: "single", at: floor)
        #expect(log.filter { $0 != "!a" } == ["+a", "-a", "+b", "-b"])
        for replica in [first, second] { try await replica.stop() }
    }

    @Test(.tags(.prove)) func `replicas share the limits of a tenant, and another tenant overtakes its 20,000 jobs`()
        async throws
    {
        let url = try await PostgresServer.shared.newDatabase()
        let (first, second) = (try await Replica.start(Works.self, url), try await Replica.start(Works.self, url))
        for part in 0..<20 {
            let items = (1...1_000).map { Item(name: "big\(part * 1_000 + $0)", tenant: "big") }
            try await enqueue(items, as: Floor.shared, at: part % 2 == 0 ? first : second)
        }
        for replica in [first, second] { try await waitForClaim(at: replica) }
        #expect(log.count == 2)
        try await enqueue([Item(name: "b", tenant: "b"), Item(name: "c", tenant: "c")], as: Floor.shared, at: second)
        try await eventually { log.count == 3 }
        for replica in [first, second] { try await waitForClaim(at: replica) }
        let started = try #require(log.last)
        #expect(log.count == 3)
        #expect(["+b", "+c"].contains(started))
        end(String(started.dropFirst()))
        try await eventually { log.contains("+b") && log.contains("+c") }
        try await first["floor"].database.transaction { try RunPause.set(true, kind: "shared", in: $0) }
        end("*")
        for replica in [first, second] { try await replica.stop() }
        #expect(log.count { $0.hasPrefix("+big") } == 2)
    }

    @Test func `an idle runner claims a job in the transaction that enqueues it`() async throws {
        let replica = try await Replica.start(Works.self, PostgresServer.shared.newDatabase())
        let floor = replica["floor"]
        var number = 0
        // The runner may be busy with a survey, and then leaves the job to its loop.
        try await eventually {
            number += 1
            let name = "a\(number)"
            let transaction: String? = try await floor.database.transaction { sql in
                try floor.enqueue(Floor.plain, Item(name: name), key: name, in: sql)
                return try sql.queryValue("SELECT CAST(pg_current_xact_id() AS TEXT)")
            }
            try await eventually { log.contains("+\(name)") }
            // The row's version has the ID of a savepoint, and a later transaction would have taken a further one.
            let writer: SQLQuery = "SELECT CAST(xmin AS TEXT) FROM apus_workflows WHERE id = \("plain/\(name)")"
            let claimedBy = try await floor.database.query(writer, as: String.self).first
            return try #require(claimedBy.flatMap { Int($0) }) - #require(transaction.flatMap { Int($0) }) <= 1
        }
        end("*")
        try await replica.stop()
    }

    @Test func `an idle runner starts no job that is rolled back, cancelled or paused`() async throws {
        let url = try await PostgresServer.shared.newDatabase()
        let (first, second) = (try await Replica.start(Works.self, url), try await Replica.start(Works.self, url))
        let floor = first["floor"]
        end("*")
        try await waitForClaim(at: first)
        await #expect(throws: CancellationError.self) {
            try await floor.database.transaction { sql in
                try floor.enqueue(Floor.plain, Item(name: "rolled back"), in: sql)
                throw CancellationError()
            }
        }
        try await floor.database.transaction { sql in
            try floor.enqueue(Floor.plain, Item(name: "cancelled"), key: "k", in: sql)
            try floor.cancel(Floor.plain, key: "k", in: sql)
        }
        try await waitForClaim(at: first)
        try await second["floor"].database.transaction { try RunPause.set(true, kind: "plain", in: $0) }
        try await enqueue([Item(name: "paused")], as: Floor.plain, at: first)
        try await waitForClaim(at: first)
        #expect(log.isEmpty)
        try await second["floor"].database.transaction { try RunPause.set(false, kind: "plain", in: $0) }
        try await waitForEnd(of: "plain", at: floor)
        #expect(log == ["+paused", "-paused"])
        for replica in [first, second] { try await replica.stop() }
    }

    @Test func `jobs that were claimed ahead return to their places once their kind is slow`() async throws {
        let replica = try await Replica.start(Works.self, PostgresServer.shared.newDatabase())
        let floor = replica["floor"]
        for _ in 1...300 { try await enqueue([Item(name: "quick")], as: Floor.plain, at: replica) }
        try await waitForEnd(of: "plain", at: floor)
        try await enqueue((1...400).map { Item(name: "big\($0)", tenant: "big") }, as: Floor.plain, at: replica)
        let returned: SQLQuery = """
            SELECT id FROM apus_workflows WHERE tenant = 'big' AND token = 1 AND attempts = 0 AND is_ready = 1
            """
        let claimed: SQLQuery = "SELECT id FROM apus_workflows WHERE tenant = 'big' AND owner IS NOT NULL"
        try await eventually { try await !floor.database.query(returned).isEmpty }
        try await eventually { try await floor.database.query(claimed).count == 64 }
        #expect(log.count == 64)
        // The two tenants take turns, so the small one waits for at most one more of the other's jobs.
        end(String(log[0].dropFirst()))
        try await eventually { log.count == 66 }
        try await enqueue([Item(name: "small", tenant: "small")], as: Floor.plain, at: replica)
        end(String(log[1].dropFirst()))
        try await eventually { log.count == 68 }
        #expect(log.last == "+small")
        end("*")
        try await waitForEnd(of: "plain", at: floor)
        #expect(Set(log).count == 802)
        #expect(log.count == 802)
        try await replica.stop()
    }

    @Test func `under load a job and a step each take at most one statement`() async throws {
        let server = try await PostgresServer(["fsync = off", "shared_preload_libraries = 'pg_stat_statements'"])
        try await server.sql("CREATE EXTENSION pg_stat_statements")
        let replica = try await Replica.start(Works.self, server.url())
        let floor = replica["floor"]
        let steps = try #require(Floor.steps.withLock { $0.take() })
        /// Returns the statements of the whole process from the commit of `enqueue` to the end of all its runs.
        func statements(of name: String, _ enqueue: @escaping @Sendable (any SQLConnection) throws -> Void) async throws
            -> Int
        {
            try await floor.database.transaction { try RunPause.set(true, kind: name, in: $0) }
            try await floor.database.transaction(enqueue)
            _ = try await floor.database.query("SELECT CAST(public.pg_stat_statements_reset() AS TEXT)")
            try await floor.database.transaction { try RunPause.set(false, kind: name, in: $0) }
            try await waitForEnd(of: name, at: floor)
            let sum: SQLQuery =
                "SELECT CAST(SUM(calls) AS BIGINT) FROM public.pg_stat_statements WHERE query NOT LIKE '%IS NULL LIMIT%'"
            return try await floor.database.query(sum, as: Int.self)[0]
        }
        let ofJobs = try await statements(of: "nothing") { sql in
            for number in 1...3_000 { try floor.enqueue(Floor.nothing, number, in: sql) }
        }
        let ofSteps = try await statements(of: "steps") { sql in
            for number in 1...1_000 { try steps.start(id: "\(number)", 0, in: sql) }
        }
        print("3,000 jobs take \(ofJobs) statements, and 3,000 steps \(ofSteps)")
        #expect((1...3_000).contains(ofJobs))
        #expect((1...3_000).contains(ofSteps))
        try await replica.stop()
    }
}
