import ApusPrimitives

/// Chooses the products of a borrower's exchanges, so that their cost does not depend on the size of the table.
///
/// A borrower has shares only of the products that it has asked for last. It reports the others until it has no units of them.
final class StockWorkingSet: Sendable {
    struct Selection: Sendable {
        let shared: Set<String>
        /// The other products of the exchange.
        let unshared: Set<String>
        /// Whether further products wait for the next exchange.
        let hasMore: Bool
    }

    private struct State {
        /// Oldest first.
        var shared: [String] = []
        var changed: Set<String> = []
        /// The products that are reported only for a verification. They come after the changed ones.
        var backlog: Set<String> = []
        /// The value of `isLeaving` when all loans were last read; nil if they must be read.
        var loadedWhileLeaving: Bool?
    }

    static let maxShared: Int = 64
    static let maxChanged: Int = 256

    private let state: Locked<State> = Locked(State())

    /// Includes products in a later exchange.
    func add(_ ids: some Sequence<String>) { state.withLock { $0.changed.formUnion(ids) } }

    /// Includes products in a later exchange that has room for them.
    func addToBacklog(_ ids: some Sequence<String>) { state.withLock { $0.backlog.formUnion(ids) } }

    /// Includes all loans in the next exchanges.
    func reload() { state.withLock { $0.loadedWhileLeaving = nil } }

    /// Removes and returns the products of the next exchange. If that fails, `add` its `unshared` ones again.
    func take(demanded: [String], isLeaving: Bool, from table: StockTable, in database: any SQLDatabase) async throws
        -> Selection
    {
        // An earlier owner may have left any loan unreported, and a partition that leaves must close them all.
        if state.withLock({ $0.loadedWhileLeaving != isLeaving }) {
            addToBacklog(
                try await database.read {
                    try $0.strings("SELECT product_id FROM stock_loans UNION SELECT product_id FROM moved_stock")
                })
            state.withLock { $0.loadedWhileLeaving = isLeaving }
        }
        let first: [String] = try await database.query(
            "SELECT id FROM \(table.name) ORDER BY id LIMIT \(Self.maxShared + 1)"
        ).map { try $0.decode(at: 0) }
        return state.withLock { state in
            // All products of a small table get shares before any claim asks.
            let wanted = Set(first.count <= Self.maxShared ? first : demanded)
            state.changed.formUnion(state.shared)
            state.shared = Array((state.shared.filter { !wanted.contains($0) } + wanted).suffix(Self.maxShared))
            state.changed.subtract(state.shared)
            state.backlog.subtract(state.shared)
            var unshared = Set(state.changed.prefix(Self.maxChanged))
            unshared.formUnion(state.backlog.prefix(Self.maxChanged - unshared.count))
            unshared = unshared.union(demanded).subtracting(state.shared)
            state.changed.subtract(unshared)
            state.backlog.subtract(unshared)
            return Selection(
                shared: Set(state.shared), unshared: unshared, hasMore: !state.changed.isEmpty || !state.backlog.isEmpty
            )
        }
    }
}
