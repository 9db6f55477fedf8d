import ApusChannels
import ApusPrimitives

/// Keeps a partition from taking units until it has compared its loans with its peers: after a takeover, and after its
/// database has lost commits under the running owner.
///
/// A database loses its newest commits first, so the gate only needs to remember the last change of a loan.
final class StockGate: Sendable {
    /// A change of a row in `stock_loans`.
    struct Mark: Sendable, Equatable {
        let productID: String
        let borrower: Int
        /// `StockPool.progress(of:)` after the change.
        let progress: Int64

        var query: SQLQuery {
            """
            SELECT COALESCE(MAX(version + lent + returned), 0) FROM stock_loans
            WHERE product_id = \(productID) AND borrower = \(borrower)
            """
        }

        /// Fails the transaction, which then runs again, if the loan has changed since its snapshot was taken.
        fileprivate func requireCurrentSnapshot(_ connection: any SQLConnection) throws {
            // Unlike a row lock, an insertion also conflicts with a row that the snapshot lacks.
            let inserted: Int = try connection.execute(
                """
                INSERT INTO stock_loans (product_id, borrower, version, lent, returned, reserved, sold, is_leaving, max_share)
                VALUES (\(productID), \(borrower), 0, 0, 0, 0, 0, 0, 0) ON CONFLICT DO NOTHING
                """)
            guard inserted > 0 else { return }
            try connection.execute("DELETE FROM stock_loans WHERE product_id = \(productID) AND borrower = \(borrower)")
        }
    }

    private struct State {
        var verification: StockVerification
        /// The last change whose commit has ended.
        var mark: Mark?
        /// The last change of the running `transaction`.
        var uncommitted: Mark?
        /// The products that were held back.
        var wanted: Set<String> = []
    }

    let log: StockLossLog
    private let peers: @Sendable () -> [Int]
    private let timeout: Duration?
    private let state: Locked<State>
    private let writer: ApusChannels.Semaphore = .init(permits: 1)

    init(peers: @escaping @Sendable () -> [Int], timeout: Duration?, log: StockLossLog) {
        self.log = log
        self.peers = peers
        self.timeout = timeout
        state = Locked(State(verification: Self.newVerification(peers: peers(), timeout: timeout)))
        if timeout == nil {
            log.logger.warning(
                "after a loss of commits, no stock is sold until it is compared with the other partitions")
        }
    }

    /// Changes whenever a new verification begins.
    var round: Int64 { state.withLock { $0.verification.round } }

    var mark: Mark? { state.withLock { $0.mark } }

    /// Returns whether units of the product may leave the shelf.
    func admits(_ product: String) -> Bool {
        guard state.withLock({ !$0.verification.isComplete }) else { return true }
        let current: [Int] = peers()
        let (isAdmitted, silent): (Bool, [Int]) = state.withLock { state in
            let silent: [Int] = state.verification.expire(peers: current, now: TimeSource.continuous.now())
            if state.verification.admits(product) { return (true, silent) }
            if state.wanted.count < StockWorkingSet.maxChanged { state.wanted.insert(product) }
            return (false, silent)
        }
        if !silent.isEmpty {
            log.logger.warning(
                "selling stock without comparing it with unreachable partitions", metadata: ["peers": "\(silent)"])
        }
        return isAdmitted
    }

    /// Returns the products that were held back, and still wait for this peer.
    func wanted(from peer: Int) -> Set<String> {
        state.withLock { state in
            state.wanted = state.wanted.filter { !state.verification.admits($0) }
            return state.wanted.filter { state.verification.awaits($0, from: peer) }
        }
    }

    func record(_ products: some Sequence<String>, from peer: Int, round: Int64, isLast: Bool) {
        let now: MonotonicTime = TimeSource.continuous.now()
        state.withLock { $0.verification.record(products, from: peer, round: round, isLast: isLast, now: now) }
    }

    func restart() {
        let verification: StockVerification = Self.newVerification(peers: peers(), timeout: timeout)
        state.withLock { state in
            state.verification = verification
            state.wanted = []
        }
    }

    /// Begins a new verification if the database has lost the change.
    ///
    /// - Parameter stored: the result of the mark's query, in a write transaction.
    func check(_ mark: Mark, stored: Int64, _ connection: any SQLConnection) throws {
        guard stored < mark.progress else { return }
        // A slow transaction may be older than the change.
        try mark.requireCurrentSnapshot(connection)
        guard state.withLock({ $0.mark.take() }) != nil else { return }
        restart()
        log.record(.commits, "the database lacks the last change of a loan; comparing stock with the other partitions")
    }

    /// Records a change of the running `transaction`.
    func note(_ mark: Mark) { state.withLock { $0.uncommitted = mark } }

    /// Runs a transaction that may change loans. It first checks that the database has the previous change.
    ///
    /// These transactions run one at a time, because their bodies use the state of the process in the order of their commits.
    func transaction<Value: Sendable>(
        in database: any SQLDatabase, _ body: @escaping @Sendable (any SQLConnection) throws -> Value
    ) async throws -> Value {
        try await writer.withPermit {
            let completed: Locked<Mark?> = Locked(nil)
            // Other transactions must not look for the change before its commit. A commit that reports an error may have
            // succeeded. If it has not, the cost is one needless verification.
            defer { if let new = completed.withLock({ $0 }) { state.withLock { $0.mark = new } } }
            return try await database.transaction { [self] connection in
                completed.withLock { $0 = nil }
                state.withLock { $0.uncommitted = nil }
                if let mark { try check(mark, stored: connection.queryValue(mark.query) ?? 0, connection) }
                let value: Value = try body(connection)
                let last: Mark? = state.withLock { $0.uncommitted }
                completed.withLock { $0 = last }
                return value
            }
        }
    }

    private static func newVerification(peers: [Int], timeout: Duration?) -> StockVerification {
        StockVerification(
            round: Int64.random(in: 1..<(1 << 53)), peers: peers, timeout: timeout, now: TimeSource.continuous.now())
    }
}
