import ApusChannels
import ApusPostgres
import ApusPrimitives
import ApusSQL
import ApusTransactions
import Logging

/// usage: transaction-benchmark empty|saga|tcc|2pc CLIENTS SECONDS LOG FIRST SECOND; the last three are new SQLite files, or the
/// URLs of empty PostgreSQL databases.
@main
struct TransactionBenchmark {
    struct Failure: Error {
        let message: String
    }

    let clients: Int
    let seconds: Int
    let log: any SQLDatabase
    let first: Bank
    let second: Bank

    static func main() async throws {
        let words = CommandLine.arguments
        guard words.count == 7, ["empty", "saga", "tcc", "2pc"].contains(words[1]), let clients = Int(words[2]),
            let seconds = Int(words[3])
        else {
            return print("see Benchmarks/Transactions/transactions/run.py")
        }
        LoggingSystem.bootstrap {
            var handler = StreamLogHandler.standardError(label: $0)
            handler.logLevel = .notice
            return handler
        }
        let kind = words[1]
        let bench = try await TransactionBenchmark(
            clients: clients, seconds: seconds, log: open(words[4], groupCommit: true),
            first: Bank(open(words[5], groupCommit: kind != "2pc")),
            second: Bank(open(words[6], groupCommit: kind != "2pc")))
        let start = ContinuousClock.now
        let count = try await kind == "2pc" ? bench.twoPhase() : bench.sagas(kind)
        let rate = Int(Double(count) / (start.duration(to: .now) / .seconds(1)))
        let totals = try await [bench.first.total(), bench.second.total()]
        guard kind == "empty" || totals == [-count, count] else {
            throw Failure(message: "\(count) transfers left the banks with \(totals)")
        }
        print("rate=\(rate) count=\(count)")
    }

    /// - Parameter groupCommit: whether writers share commits, which prepared transactions cannot do.
    private static func open(_ location: String, groupCommit: Bool) async throws -> any SQLDatabase {
        guard location.hasPrefix("postgres://") else { return try SQLiteDatabase(path: location) }
        var settings = PostgresDatabase.Settings()
        settings.writesTakeTurns = groupCommit
        settings.allWritersTakeTurns = groupCommit
        return try await PostgresDatabase(PostgresAddress(location), settings: settings)
    }

    private func definition(_ kind: String) -> Saga<Transfer> {
        switch kind {
        case "empty": Saga(kind, steps: ["out", "in"].map { SagaStep($0) { _, _ in } })
        case "tcc": .tcc(kind, branches: [first.branch("out", amount: -1), second.branch("in", amount: 1)])
        default: Saga(kind, steps: [first.step("out", amount: -1), second.step("in", amount: 1)])
        }
    }

    /// Each client starts a saga, and waits until its end is on disk.
    private func sagas(_ kind: String) async throws -> Int {
        var definition = definition(kind)
        definition.hasFixedState = true
        let saga = definition
        try await log.migrate(SagaCoordinator.migrations + [SagaCoordinator.compactMigration])
        var settings = SagaCoordinator.Settings()
        settings.maxConcurrent = 2 * clients
        let coordinator = SagaCoordinator(database: log, owner: "bench", settings: settings)
        let waiting = Locked<[String: Signal<SagaPhase>]>([:])
        coordinator.register(saga)
        coordinator.onEnd { status in waiting.withLock { $0.removeValue(forKey: status.id) }?.send(status.phase) }
        async let _ = coordinator.run()
        return try await load { id, transfer in
            let end = Signal<SagaPhase>()
            waiting.withLock { $0[id] = end }
            try await coordinator.start(saga, id: id, state: transfer)
            guard try await end.value == .succeeded else { throw Failure(message: "\(id) was compensated") }
        }
    }

    private func twoPhase() async throws -> Int {
        try await log.migrate(TwoPhaseCoordinator.migrations)
        let coordinator = try TwoPhaseCoordinator(
            databases: ["first": first.database, "second": second.database], log: log, owner: "bench")
        async let _ = coordinator.run()
        return try await load { _, transfer in
            try await coordinator.transaction { transaction in
                for (name, amount) in [("first", -1), ("second", 1)] {
                    try await transaction.prepare(on: name) {
                        try $0.execute(Bank.change(transfer.account, balance: amount))
                    }
                }
            }
        }
    }

    /// - Returns: how many transfers ended.
    private func load(_ transfer: @escaping @Sendable (String, Transfer) async throws -> Void) async throws -> Int {
        let (end, next) = (ContinuousClock.now + .seconds(seconds), Locked(0))
        try await withThrowingDiscardingTaskGroup { group in
            for _ in 0..<clients {
                group.addTask {
                    while ContinuousClock.now < end {
                        // The IDs ascend, as ULIDs do.
                        let number = next.withLock { exchange(&$0, with: $0 + 1) }
                        try await transfer(
                            "\(1_000_000_000 + number)", Transfer(account: .random(in: 0..<Bank.accounts)))
                    }
                }
            }
        }
        return next.withLock { $0 }
    }
}
