import ApusPostgres
import ApusPrimitives
import ApusSQL
import ApusTransactions
import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.system, .heavy), .serialized) struct TwoPhaseFailureTests {
    /// The results that four clients of two coordinators received.
    private struct Results {
        var last = 0
        var committed: Set<Int> = []
        var failed: Set<Int> = []
    }

    /// Runs transfers concurrently with `harm`, and checks that the databases agree.
    private func transfers(in bank: Bank, harm: (_ answers: Locked<Results>) async throws -> Void) async throws {
        let coordinators = try ["bank-1", "bank-2"].map { try bank.coordinator($0) { $0.takeOverAfter = .seconds(2) } }
        let (answers, isOver) = (Locked(Results()), Locked(false))
        try await withThrowingTaskGroup { services in
            for coordinator in coordinators { services.addTask { try await coordinator.run() } }
            defer { services.cancelAll() }
            try await withThrowingDiscardingTaskGroup { clients in
                for coordinator in coordinators + coordinators {
                    clients.addTask { while !isOver.withLock({ $0 }) { try await transfer(by: coordinator, answers) } }
                }
                defer { isOver.withLock { $0 = true } }
                try await progress(of: answers)
                try await harm(answers)
                try await progress(of: answers)
            }
            try await eventually { try await bank.prepared() == 0 }
            try await eventually { try await bank.log.query("SELECT branch FROM apus_two_phase_decisions").isEmpty }
        }
        let (books, results) = (try await bank.transfers(), answers.withLock { $0 })
        #expect(books[0] == books[1] && Set(books[0]).count == books[0].count)
        #expect(results.committed.isSubset(of: books[0]) && results.failed.isDisjoint(with: books[0]))
    }

    private func transfer(by coordinator: TwoPhaseCoordinator, _ answers: Locked<Results>) async throws {
        let id = answers.withLock {
            $0.last += 1
            return $0.last
        }
        let error = try await failure { try await coordinator.transfer(id, account: id % 10) }
        answers.withLock {
            if error == nil { $0.committed.insert(id) } else if error?.code != .outcomeUnknown { $0.failed.insert(id) }
        }
    }

    private func progress(of answers: Locked<Results>) async throws {
        let before = answers.withLock { $0.committed.count }
        try await eventually { answers.withLock { $0.committed.count } > before + 10 }
    }

    @Test(.tags(.prove))
    func `kills, restarts and lost connections of databases and log leave no partial commit`() async throws {
        let servers = [try await PostgresServer(Bank.preparing), try await PostgresServer(Bank.preparing)]
        let bank = try await Bank([servers[0].url(), servers[1].url(), servers[0].url()])
        try await transfers(in: bank) { answers in
            for _ in 0..<Search.count(1, of: 15) {
                for server in servers {
                    try await server.sql(
                        """
                        SELECT pg_terminate_backend(pid) FROM pg_stat_activity
                        WHERE client_port > 0 AND pid <> pg_backend_pid()
                        """)
                    for end in [server.kill, server.stop] {
                        try await progress(of: answers)
                        try await end()
                        try await server.start()
                    }
                }
            }
        }
    }

    @Test func `a coordinator that is killed leaves nothing that its next start does not end`() async throws {
        let servers = try await Bank.servers
        let urls = [
            try await servers[0].newDatabase(), try await servers[1].newDatabase(), try await servers[0].newDatabase(),
        ]
        let bank = try await Bank(urls) { $0.schema = "bank" }
        var (round, interrupted) = (0, 0)
        while interrupted < Search.count(2, of: 50), round < 500 {
            round += 1
            await #expect(processExitsWith: .signal(SIGKILL)) { [urls = urls as [String], round = round as Int] in
                let bank = try await Bank(urls) { $0.schema = "bank" }
                let (coordinator, done) = (try bank.coordinator(), Locked(0))
                try await withThrowingDiscardingTaskGroup { group in
                    for client in 0..<8 {
                        group.addTask {
                            for number in 0..<100 {
                                try await coordinator.transfer(round * 1_000 + client * 100 + number, account: client)
                                done.withLock { $0 += 1 }
                                if done.withLock({ $0 > 10 + round % 8 }) { kill(getpid(), SIGKILL) }
                            }
                        }
                    }
                }
            }
            if try await bank.prepared() > 0 { interrupted += 1 }
            // What the dead process had sent may still be carried out.
            try await eventually {
                try await bank.coordinator().recover()
                let books = try await bank.transfers()
                return try await bank.prepared() == 0 && books[0] == books[1]
            }
        }
        #expect(interrupted > 0)
    }

    @Test func `a branch that is prepared although its response was lost is rolled back`() async throws {
        let (west, east) = (try await PostgresServer(Bank.preparing), try await Bank.servers[0])
        let bank = try await Bank([east.url(), west.url()])
        let coordinator = try bank.coordinator()
        // The server writes the request to its disk, and then waits for a standby that does not exist.
        try await west.sql("ALTER SYSTEM SET synchronous_standby_names = 'absent'")
        try await west.stop()
        try await west.start()
        async let error = failure { try await coordinator.transfer(1) }
        try await eventually {
            try await west.sql("SELECT COUNT(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'") == "1"
        }
        try await west.sql("ALTER SYSTEM RESET synchronous_standby_names")
        try await west.kill()
        #expect(try await error?.code == .unavailable)
        #expect(coordinator.status.map { $0.waiting.map(\.fate) } == [[], [.rollBack]])
        try await west.start()
        #expect(try await bank.prepared() == 1)
        try await coordinator.running { try await eventually { try await bank.prepared() == 0 } }
        #expect(try await bank.transfers() == [[], []])
    }

    @Test(.tags(.root), arguments: [1, 2].prefix(Search.count(1, of: 2)))
    func `a full disk of a database or the log leaves no half transaction`(place: Int) async throws {
        let (mounts, disk) = (try await Namespace(.mount), try TemporaryDirectory())
        defer { withExtendedLifetime(disk) {} }
        try await mounts.run("mount -t tmpfs -o size=96m,mode=777 tmpfs \(disk.path)")
        let server = try await PostgresServer(
            Bank.preparing + ["restart_after_crash = off"], in: mounts, disk: disk.path)
        var urls = try await Bank.servers.map { $0.url() }
        urls.insert(server.url(), at: place)
        try await transfers(in: Bank(urls)) { answers in
            let before = answers.withLock { $0.failed.count }
            try await server.run("head -c 96m /dev/zero > ../ballast || :")
            // The disk has no space for the server's next WAL segment.
            _ = try? await server.sql("SELECT pg_switch_wal()")
            try await eventually { answers.withLock { $0.failed.count } > before }
            try await server.run("rm ../ballast")
            try await server.stop()
            try await server.start()
        }
    }

    @Test func `an unavailable database blocks only its own branches, which the status shows`() async throws {
        let (west, urls) = (try await PostgresServer(Bank.preparing), try await Bank.servers.map { $0.url() })
        let (bank, other) = (try await Bank([urls[0], west.url()]), try await Bank())
        let coordinator = try bank.coordinator(more: ["north": other.west])
        try await coordinator.running {
            try await coordinator.transfer(1) { try await west.kill() }
            try await eventually { coordinator.status[2].failure != nil }
            #expect(coordinator.status.map { $0.waiting.map(\.fate) } == [[], [], [.commit]])
            let rejected = try await failure { try await coordinator.transfer(2) }
            #expect(rejected?.code == .unavailable && rejected?.message.hasPrefix("west: ") == true)
            try await coordinator.transaction { transaction in
                for name in ["east", "north"] { try await transaction.credit(3, on: name) }
            }
            try await west.start()
            try await eventually { coordinator.status.allSatisfy { $0.failure == nil && $0.waiting.isEmpty } }
        }
        #expect(try await bank.transfers() == [[1, 3], [1]])
    }

    @Test func `a database that hangs delays a commit by no more than the call's timeout`() async throws {
        let (west, east) = (try await PostgresServer(Bank.preparing), try await Bank.servers[0])
        let bank = try await Bank([east.url(), west.url()])
        let coordinator = try bank.coordinator { $0.callTimeout = .seconds(2) }
        let processes = "$(head -1 postmaster.pid) $(pgrep -P $(head -1 postmaster.pid))"
        try await eventually { await coordinator.recover().allSatisfy { $0.failure == nil } }
        let error = try await failure {
            try await coordinator.transfer(1) { try await west.run("kill -STOP \(processes) || :") }
        }
        let waiting = coordinator.status[1].waiting
        try await west.run("kill -CONT \(processes) || :")
        #expect(error == nil)
        #expect(waiting.map(\.fate) == [.commit])
        try await coordinator.running { try await eventually { try await bank.transfers() == [[1], [1]] } }
    }
}
