import ApusPrimitives

/// Tracks the products that a partition has compared with its peers since its database may have lost commits.
///
/// The peers of the home are the borrowers, and that of a borrower is the home. Nothing distinguishes a failover from an ordinary
/// restart, so every owner begins with a verification.
struct StockVerification: Sendable {
    /// Long enough for a dead peer to be replaced: its lease lasts 5 seconds.
    static let timeout: Duration = .seconds(10)

    /// A nonce. A message that has it was sent after the verification began.
    let round: Int64
    /// Nil to wait for the peers however long they take.
    private let timeout: Duration?
    private var lastProgress: MonotonicTime
    /// For each peer that has not covered all its loans yet, the products that it has covered.
    private var pending: [Int: Set<String>]

    init(round: Int64, peers: [Int], timeout: Duration? = Self.timeout, now: MonotonicTime) {
        self.round = round
        self.timeout = timeout
        lastProgress = now
        pending = Dictionary(uniqueKeysWithValues: peers.map { ($0, []) })
    }

    var isComplete: Bool { pending.isEmpty }

    /// Returns whether units of the product may leave the shelf.
    func admits(_ product: String) -> Bool { pending.values.allSatisfy { $0.contains(product) } }

    func awaits(_ product: String, from peer: Int) -> Bool { pending[peer]?.contains(product) == false }

    /// Records an exchange whose repairs are stored.
    ///
    /// - Parameter isLast: whether the peer has now covered all its loans.
    mutating func record(
        _ products: some Sequence<String>, from peer: Int, round: Int64, isLast: Bool, now: MonotonicTime
    ) {
        guard round == self.round, let count = pending[peer]?.count else { return }
        if isLast { pending[peer] = nil } else { pending[peer]?.formUnion(products) }
        // Only progress extends the wait, or a peer that gets no responses would stop the sale forever.
        if let covered = pending[peer], covered.count > count { lastProgress = now }
    }

    /// Stops waiting for partitions that are no longer among `peers`, and for all after the timeout.
    ///
    /// - Returns: the peers that have timed out, ascending.
    mutating func expire(peers: [Int], now: MonotonicTime) -> [Int] {
        pending = pending.filter { peers.contains($0.key) }
        guard let timeout, now - lastProgress >= timeout else { return [] }
        return exchange(&pending, with: [:]).keys.sorted()
    }
}

extension Partition {
    /// The timeout of its verifications. A partition that disagrees with another about slots has none, because it has
    /// probably forgotten loans too.
    var stockTimeout: Duration? { isDisputed ? nil : StockVerification.timeout }
}
