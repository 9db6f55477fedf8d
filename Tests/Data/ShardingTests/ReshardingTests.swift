import ApusPrimitives
import ApusSQL
import ApusSharding
import Foundation
import TestSupport
import TestTiers
import Testing

@Suite(.tags(.prove, .heavy)) struct ReshardingTests {
    /// `APUS_RESHARD_CLIENTS` (1 to 64) lowers the load of the long run.
    private static let clients: Int = Search.count(
        16, of: ProcessInfo.processInfo.environment["APUS_RESHARD_CLIENTS"].flatMap { Int($0) } ?? 64)
    /// `APUS_RESHARD_SLOTS` (40 to 256) shortens the long run, with the same clients and the same rows in each slot.
    private static let slots: Int = Search.count(
        48, of: ProcessInfo.processInfo.environment["APUS_RESHARD_SLOTS"].flatMap { Int($0) } ?? 256)
    private static let kills = 10
    /// With an account's own row, ten rows.
    private static let entries = 9
    /// All clients write it.
    private static let hot = -1

    /// What one client has been promised: the entries of each account that it has changed.
    private typealias Promises = [Int: [Int: Int]]

    private struct Load {
        var calls = 0
        var hotWrites = 0
        var failures: Int = 0
        var longestCall = Duration.zero
        var isOver = false
    }

    @Test(.timeLimit(.minutes(60)))
    func `rows go from two files to five under load, while the mover is killed`() async throws {
        try await run(.sqlite)
    }

    @Test(.timeLimit(.minutes(60)))
    func `the same on PostgreSQL`() async throws { try await run(.postgres) }

    private func run(_ engine: Engine) async throws {
        try #require((40...256).contains(Self.slots), "APUS_RESHARD_SLOTS must be 40 to 256")
        try #require((1...64).contains(Self.clients), "APUS_RESHARD_CLIENTS must be 1 to 64")
        let accounts: Int = Search.count(640, of: 100_000 * Self.slots / 256)
        let (names, start) = (["a", "b", "c", "d", "e"], ContinuousClock.now)
        let bank = try await Bank(engine, on: ["a", "b"], .hash(slots: Self.slots))
        let shards = try await ShardedDatabase(["a"], settings: Bank.patient, open: bank.database)
        try await fill(bank, shards, accounts: accounts)
        for name in names.dropFirst(2) { try await bank.open().add(name) }
        let load = Locked(Load())
        let promises = try await withThrowingTaskGroup(of: Promises.self) { group in
            for client in 0..<Self.clients { group.addTask { try await write(as: client, shards, accounts, load) } }
            defer { load.withLock { $0.isOver = true } }
            try await moveAndKill(bank, names, shards, accounts: accounts, load)
            load.withLock { $0.isOver = true }
            return try await group.reduce(into: Promises()) { $0.merge($1) { $1 } }
        }
        let done = load.withLock { $0 }
        try await compare(bank, names, promises, accounts: accounts, hotWrites: done.hotWrites)
        #expect(try await shards.check() == [])
        print(
            "resharding on \(engine): \(accounts * 10) rows, \(done.calls) calls, \(start.duration(to: .now)); "
                + "longest wait for a move \(shards.longestWait), longest call \(done.longestCall), \(done.failures) failed"
        )
    }

    private func fill(_ bank: Bank, _ shards: ShardedDatabase, accounts: Int) async throws {
        for first in stride(from: 0, to: accounts, by: 5_000) {
            let groups = try Dictionary(grouping: first..<min(first + 5_000, accounts)) {
                try shards.shardName(for: $0) ?? ""
            }
            for (name, ids) in groups {
                let rows: [[SQLValue]] = try ids.map {
                    [.integer(Int64($0)), .integer(Int64(try bank.layout.slot(of: $0))), .integer(0)]
                }
                try await bank.database(name).transaction { connection in
                    try connection.insert(rows, into: "accounts", columns: ["id", "slot", "balance"])
                    for number in 0..<Self.entries {
                        try connection.execute(
                            "INSERT INTO entries SELECT id, \(number), slot, id + \(number) FROM accounts WHERE id >= \(first)"
                        )
                    }
                }
            }
        }
        try await shards.deposit(0, to: Self.hot)
    }

    private static func firstEntries(of account: Int) -> [Int: Int] {
        Dictionary(uniqueKeysWithValues: (0..<entries).map { ($0, account + $0) })
    }

    /// Inserts, updates and deletes in accounts of its own, and finds each as it has left it.
    private func write(as client: Int, _ shards: ShardedDatabase, _ accounts: Int, _ load: Locked<Load>) async throws
        -> Promises
    {
        var (random, promises) = (SeededRandom(seed: Search.seed(33) &+ UInt64(client)), Promises())
        while !load.withLock({ $0.isOver }) {
            let account = Int.random(in: 0..<accounts / Self.clients, using: &random) * Self.clients + client
            let (number, amount) = (Int.random(in: 0..<12, using: &random), Int.random(in: 0..<3, using: &random))
            let (isHot, start) = (Int.random(in: 0..<16, using: &random) == 0, ContinuousClock.now)
            do {
                if isHot {
                    try await shards.deposit(1, to: Self.hot)
                } else {
                    var known = promises[account] ?? Self.firstEntries(of: account)
                    let old: Int? = try await shards.transaction(for: account) { connection, slot in
                        let old: Int? = try connection.queryValue(
                            "DELETE FROM entries WHERE account = \(account) AND number = \(number) RETURNING amount")
                        if amount > 0 {
                            try connection.execute(
                                "INSERT INTO entries VALUES (\(account), \(number), \(slot), \(amount))")
                        }
                        return old
                    }
                    if old != known[number] { Issue.record("entry \(number) of \(account) was \(old as Int?)") }
                    known[number] = amount > 0 ? amount : nil
                    promises[account] = known
                }
            } catch let error as SQLError where error.retry == .soon {
                load.withLock { $0.failures += 1 }
                continue
            }
            let took = start.duration(to: .now)
            load.withLock {
                ($0.calls, $0.hotWrites, $0.longestCall) = (
                    $0.calls + 1, $0.hotWrites + (isHot ? 1 : 0), max($0.longestCall, took)
                )
            }
        }
        return promises
    }

    private func moveAndKill(
        _ bank: Bank, _ names: [String], _ shards: ShardedDatabase, accounts: Int, _ load: Locked<Load>
    ) async throws {
        var random = SeededRandom(seed: Search.seed(33))
        let timeout = Duration.seconds(Search.count(300, of: 3_000))
        for kill in 0...Self.kills {
            let mover = try BackgroundProgram([BuiltProgram.url("shard-mover").path, bank.place] + names)
            if kill == Self.kills {
                try await eventually(within: timeout) { !mover.isRunning }
                #expect(mover.output.contains("done"), "\(mover.output)")
                print(mover.output.replacing("moved\n", with: ""), terminator: "")
            } else {
                let slots = Int.random(in: 1...Search.count(1, of: Self.slots / 21), using: &random)
                try await eventually(within: timeout) {
                    !mover.isRunning || mover.output.utf8.count >= slots * "moved\n".count
                }
                let calls =
                    load.withLock { $0.calls }
                    + Int.random(in: 0...Search.count(10, of: 4 * Self.slots), using: &random)
                try await eventually { load.withLock { $0.calls } >= calls }
                #expect(try await mover.end(SIGKILL) == SIGKILL, "\(mover.output)")
            }
            let counts = try await shards.readAll { connection, slots in
                try connection.queryValue("SELECT COUNT(*) FROM accounts WHERE \(slots.on("accounts"))") ?? 0
            }
            #expect(try counts.complete().reduce(0, +) == accounts + 1)
        }
    }

    /// Row by row, past the shard layer.
    private func compare(_ bank: Bank, _ names: [String], _ promises: Promises, accounts: Int, hotWrites: Int)
        async throws
    {
        let balances = try await bank.balances(on: names)
        #expect(balances.count == accounts + 1)
        #expect(balances[Self.hot] == hotWrites)
        var (found, doubled) = (Promises(), 0)
        for name in names {
            let rows = try await bank.database(name).query("SELECT account, number, amount FROM entries")
            #expect(rows.count > accounts * Self.entries / 10, "shard \(name) has too little")
            for row in rows {
                let before = found[try row.decode(at: 0), default: [:]].updateValue(
                    try row.decode(at: 2), forKey: try row.decode(at: 1))
                if before != nil { doubled += 1 }
            }
        }
        #expect(doubled == 0)
        #expect((0..<accounts).filter { found[$0] ?? [:] != promises[$0] ?? Self.firstEntries(of: $0) }.prefix(5) == [])
    }
}
