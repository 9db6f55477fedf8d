import ApusPrimitives

/// Decides which partitions one process runs. All processes apply the same rules to the same keys. A value without I/O.
///
/// It only provides for availability and balance: the epoch keeps two owners from writing, whatever is decided here.
struct OwnerPlan: Sendable {
    /// The keys in the control plane.
    struct View: Sendable, Equatable {
        /// The processes that can take partitions.
        var candidates: [String] = []
        /// The process that has the lease of each partition.
        var owners: [Int: String] = [:]
    }

    enum Action: Equatable {
        /// Take the lease if nobody has it, and then run the partition unless it runs already.
        case claim(Int)
        /// Stop the partition gracefully if it runs, and give up its lease.
        case release(Int)
        /// Stop the partition immediately, because another process has its lease.
        case abandon(Int)
    }

    /// After this time without an owner, any process claims a partition, and not only the one with the fewest.
    static let orphanDelay: Duration = .seconds(2)

    let process: String
    private var unownedSince: [Int: MonotonicTime] = [:]
    private var leaseLostAt: MonotonicTime?

    init(process: String) { self.process = process }

    /// An outage of the control plane may have ended all leases, so the running owners get time to claim theirs again.
    mutating func lostLease(at now: MonotonicTime) {
        leaseLostAt = now
        unownedSince = [:]
    }

    /// - Parameter partitions: the numbers of all partitions, ascending.
    mutating func actions(for view: View, partitions: [Int], running: Set<Int>, at now: MonotonicTime) -> [Action] {
        var actions: [Action] = []
        for number in running.union(view.owners.filter { $0.value == process }.keys).sorted() {
            if !partitions.contains(number) || !running.contains(number) {
                actions.append(.release(number))
            } else if view.owners[number] != process {
                actions.append(view.owners[number] == nil ? .claim(number) : .abandon(number))
            }
        }
        let unowned = partitions.filter { view.owners[$0] == nil }
        unownedSince = Dictionary(uniqueKeysWithValues: unowned.map { ($0, unownedSince[$0] ?? now) })
        if let leaseLostAt, now - leaseLostAt < Self.orphanDelay { return actions }

        var loads: [(count: Int, process: String)] = view.candidates.map { candidate in
            (partitions.count { view.owners[$0] == candidate }, candidate)
        }.sorted { $0 < $1 }
        for number in unowned where !running.contains(number) {
            if loads.first?.process == process || now - unownedSince[number, default: now] >= Self.orphanDelay {
                actions.append(.claim(number))
            }
            if !loads.isEmpty { loads[0].count += 1 }
            loads.sort { $0 < $1 }
        }
        // One partition moves at a time, and the first one last, because others depend on it.
        if actions.isEmpty, unowned.isEmpty, let most = loads.last, most.process == process,
            most.count > loads[0].count + 1, let number = running.max()
        {
            actions.append(.release(number))
        }
        return actions
    }
}
