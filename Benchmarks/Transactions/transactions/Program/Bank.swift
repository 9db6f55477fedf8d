import ApusSQL
import ApusTransactions

/// A participant: accounts in a database of their own.
struct Bank {
    static let accounts = 10_000

    let database: any SQLDatabase

    init(_ database: any SQLDatabase) async throws {
        self.database = database
        try await database.migrate(Barrier.migrations)
        try await database.transaction { connection in
            try connection.execute(
                "CREATE TABLE accounts (id BIGINT PRIMARY KEY, balance BIGINT NOT NULL, pending BIGINT NOT NULL)")
            try connection.insert(
                (0..<Self.accounts).map { [.integer(Int64($0)), .integer(0), .integer(0)] }, into: "accounts",
                columns: ["id", "balance", "pending"])
        }
    }

    static func change(_ account: Int, balance: Int, pending: Int = 0) -> SQLQuery {
        "UPDATE accounts SET balance = balance + \(balance), pending = pending + \(pending) WHERE id = \(account)"
    }

    /// One transaction: the barrier, and an update.
    func call(balance: Int = 0, pending: Int = 0) -> SagaStep<Transfer>.Body {
        { transfer, context in
            let (call, account) = (BranchCall(context), transfer.account)
            try await database.transaction { connection in
                guard try connection.barrier(call) else { return }
                try connection.execute(Self.change(account, balance: balance, pending: pending))
            }
        }
    }

    func step(_ name: String, amount: Int) -> SagaStep<Transfer> {
        SagaStep(name, action: call(balance: amount), compensation: call(balance: -amount))
    }

    func branch(_ name: String, amount: Int) -> SagaStep<Transfer> {
        .tcc(
            name, try: call(pending: amount), confirm: call(balance: amount, pending: -amount),
            cancel: call(pending: -amount))
    }

    func total() async throws -> Int {
        try await database.query("SELECT CAST(SUM(balance) AS BIGINT) FROM accounts")[0].decode(at: 0)
    }
}

/// One unit from an account of the first bank to the same account of the second.
struct Transfer: Codable {
    let account: Int
}
