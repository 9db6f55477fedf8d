import ApusPostgres
import ApusPrimitives
import ApusSQL
import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system), .serialized) struct PostgresFailureTests {
    @Test(arguments: [("before", 2), ("after", 1), ("silently", 2)], [false, true])
    func `a commit that is interrupted takes effect once`(cut: (when: String, runs: Int), isAlone: Bool) async throws {
        let server = try await PostgresServer.shared
        let script = ForeignProgram.tests.appending(path: "Data/PostgresTests/cut_commit.py").path
        try await ForeignProgram(["python3", script, "\(server.port)", cut.when]).serving { ports in
            let database = try await server.open(at: "postgres://postgres@127.0.0.1:\(ports[0])") {
                $0.busyTimeout = .seconds(30)
                $0.writesTakeTurns = isAlone
                $0.allWritersTakeTurns = isAlone
            }
            defer { database.close() }
            let counted = Locked(0)
            try await database.transaction { connection in
                try connection.execute("INSERT INTO items SELECT 1 AS doomed")
                try connection.execute(each: ["INSERT INTO items SELECT 2"])
                counted.withLock { $0 += 1 }
            }
            #expect(try await database.number("SELECT COUNT(*) FROM items") == 2)
            #expect(counted.withLock { $0 } == cut.runs)
        }
    }

    @Test(arguments: [true, false].prefix(Search.count(1, of: 2)))
    func `kills, restarts and broken connections lose and duplicate nothing`(writesTakeTurns: Bool) async throws {
        // The engine must not go along with it.
        let server = try await PostgresServer(["synchronous_commit = off"])
        let database = try await server.open { $0.writesTakeTurns = writesTakeTurns }
        defer { database.close() }
        try await Writers.run(on: database) { writers in
            for _ in 0..<Search.count(1, of: 40) {
                try await server.sql(
                    "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE client_port > 0 AND pid <> pg_backend_pid()"
                )
                for end in [server.kill, server.stop] {
                    try await writers.waitForProgress()
                    try await end()
                    try await server.start()
                }
            }
        }
    }

    @Test func `it fails over to a synchronous replica`() async throws {
        let primary = try await PostgresServer()
        let replica = try await PostgresServer(replicating: primary)
        try await primary.sql("ALTER SYSTEM SET synchronous_standby_names = '*'; SELECT pg_reload_conf()")
        try await primary.stop()
        try await primary.start()
        try await replica.stop()
        try await replica.start()
        let database = try await primary.open(
            at: "host=127.0.0.1,127.0.0.1 port=\(replica.port),\(primary.port) user=postgres")
        defer { database.close() }
        try await Writers.run(on: database) { _ in
            try await primary.kill()
            try await replica.sql("SELECT pg_promote()")
        }
    }

    @Test func `a commit that waits for its standby stays invisible, and a silent server is left`() async throws {
        let server = try await PostgresServer(["synchronous_standby_names = 'absent'"])
        try await server.sql("SET synchronous_commit = local; CREATE TABLE items (id BIGINT)")
        var settings = PostgresDatabase.Settings()
        (settings.maxWait, settings.busyTimeout) = (.seconds(5), .milliseconds(300))
        let database = try await PostgresDatabase(PostgresAddress(server.url()), settings: settings)
        settings.maxSilence = .seconds(1)
        let hasty = try await PostgresDatabase(PostgresAddress(server.url()), settings: settings)
        defer { for each in [database, hasty] { each.close() } }
        async let silence = failure { try await hasty.query("SELECT pg_sleep(600)") }
        #expect(
            try await failure { try await database.execute("INSERT INTO items VALUES (1)") }?.code == .outcomeUnknown)
        #expect(try await silence?.retry == .soon)
        #expect(try await server.sql("SELECT COUNT(*) FROM items") == "0")
    }

    @Test(.tags(.root)) func `it goes on when a full disk has room again`() async throws {
        let (mounts, disk) = (try await Namespace(.mount), try TemporaryDirectory())
        defer { withExtendedLifetime(disk) {} }
        try await mounts.run("mount -t tmpfs -o size=96m,mode=777 tmpfs \(disk.path)")
        let server = try await PostgresServer(["restart_after_crash = off"], in: mounts, disk: disk.path)
        let database = try await server.open()
        defer { database.close() }
        try await Writers.run(on: database) { writers in
            try await server.run("head -c 96m /dev/zero > ../ballast || :")
            try await writers.waitForError()
            try await server.run("rm ../ballast")
            // It ends if its log was the first to need room.
            if (try? await server.sql("CHECKPOINT")) == nil {
                try await server.stop()
                try await server.start()
            }
        }
    }

    @Test func `a replica serves reads only while it has every write`() async throws {
        let primary = try await PostgresServer()
        let replica = try await PostgresServer(replicating: primary)
        let writer = try await primary.open { $0.schema = "both" }
        let reader = try await primary.open {
            ($0.schema, $0.replicas) = ("both", [try PostgresAddress(replica.url())])
        }
        defer { for database in [writer, reader] { database.close() } }
        var written = 0
        func isServedByReplica() async throws -> Bool {
            written += try await writer.execute("INSERT INTO items VALUES (1)")
            let row = try await reader.read { try $0.query("SELECT COUNT(*), pg_is_in_recovery() FROM items")[0] }
            #expect(try row.decode(at: 0) == written)
            return try row.decode(at: 1)
        }
        for _ in 0..<20 { try await eventually { try await isServedByReplica() } }
        try await replica.sql("SELECT pg_wal_replay_pause()")
        try await eventually { try await !isServedByReplica() }
        try await replica.sql("SELECT pg_wal_replay_resume()")
        try await eventually { try await isServedByReplica() }
        try await replica.stop()
        #expect(try await !isServedByReplica())
        let stranger = try await PostgresAddress(PostgresServer.shared.url())
        #expect(
            try await failure { try await primary.open { $0.replicas = [stranger] } }?.message.contains(
                "is not a replica of") == true)
    }
}
