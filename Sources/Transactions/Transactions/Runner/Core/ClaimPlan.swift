/// Says which lanes one claim reads, and chooses among the runs that it finds there.
///
/// It is a value, so the transaction of a claim can run again without an effect on the scheduler.
struct ClaimPlan: Sendable {
    struct Read: Sendable {
        let lane: RunLane
        /// The earliest due time to read, which skips the index entries of the runs that have left the lane.
        let from: Int64
        /// The number of runs to take at most. The store reads one more, to learn whether the lane is then empty.
        let count: Int
        /// The number of further runs that the tenant's limit allows, if no other runner has any.
        let tenantRoom: Int
    }

    struct Kind: Sendable {
        let name: String
        let limits: RunLimits
        /// The number of further runs that `maxLocal` allows.
        let localRoom: Int
        /// The number of further runs that `maxConcurrent` allows, if no other runner has any.
        let sharedRoom: Int
        /// Whether large states already wait for memory, so that further ones queue behind them.
        let defersLargeStates: Bool
        /// By falling priority, and then in the order of their turns.
        let reads: [Read]
    }

    /// The first runs of a lane that this runner may claim, oldest first.
    struct Found: Sendable {
        var candidates: [RunCandidate] = []
        /// Whether the lane has runs that cannot be claimed yet, such as those of a key that is being moved.
        var hasHeldBack: Bool = false
    }

    /// What the transaction of the claim has read.
    struct Observation: Sendable {
        var found: [RunLane: Found] = [:]
        /// The claims of other runners, by kind and tenant.
        var foreignClaims: [String: [String: Int]] = [:]
        var pausedKinds: Set<String> = []
        /// The latest start of each kind that has a rate; see `RunRate.allowance`.
        var lastStarts: [String: Int64] = [:]

        func foreignCount(ofKind name: String) -> Int { foreignClaims[name]?.values.reduce(0, +) ?? 0 }

        func foreignCount(ofTenant lane: RunLane) -> Int { foreignClaims[lane.name]?[lane.tenant] ?? 0 }
    }

    struct Choice: Sendable {
        /// In the order of their turns.
        var runs: [RunCandidate] = []
        /// The runs to move to the lane `RunLane.largeStates`.
        var deferred: [RunCandidate] = []
        /// The new values for `Observation.lastStarts`.
        var lastStarts: [(kind: String, time: Int64)] = []
    }

    /// In milliseconds since 1970.
    let now: Int64
    let room: Int
    let states: StateBudget
    /// In the order of their turns.
    let kinds: [Kind]

    var reads: [Read] { kinds.flatMap(\.reads) }

    /// Takes one run of each kind in turn, until the slots or the runs are used up.
    func choose(from seen: Observation) -> Choice {
        var choice = Choice()
        var states: StateBudget = states
        let offers: [[RunCandidate]] = kinds.map { offer(of: $0, seen) }
        for (kind, run) in Self.interleaved(zip(kinds, offers).map { kind, runs in runs.map { (kind, $0) } }) {
            guard choice.runs.count < room else { break }
            let isInLargeLane: Bool = run.lane.tenant == RunLane.largeStates
            if StateBudget.isLarge(run.bytes), !states.hasRoom || kind.defersLargeStates && !isInLargeLane {
                if !isInLargeLane { choice.deferred.append(run) }
                continue
            }
            states.set(run.bytes, for: run.id)
            choice.runs.append(run)
        }
        for kind in kinds {
            guard let rate = kind.limits.rate else { continue }
            let starts: Int = choice.runs.count { $0.lane.name == kind.name }
            guard starts > 0 else { continue }
            let time: Int64 = rate.place(of: starts, after: seen.lastStarts[kind.name] ?? 0, at: now * 1_000)
            choice.lastStarts.append((kind.name, time))
        }
        return choice
    }

    /// Returns the runs of a kind that its limits allow, in the order in which they should start.
    private func offer(of kind: Kind, _ seen: Observation) -> [RunCandidate] {
        guard !seen.pausedKinds.contains(kind.name) else { return [] }
        let allowance: Int? = kind.limits.rate?.allowance(after: seen.lastStarts[kind.name] ?? 0, at: now * 1_000)
        let sharedRoom: Int = kind.sharedRoom - seen.foreignCount(ofKind: kind.name)
        let room: Int = min(kind.localRoom, sharedRoom, allowance ?? .max)
        var offer: [RunCandidate] = []
        var offered: [String: Int] = [:]
        var rest: ArraySlice<Read> = kind.reads[...]
        while let priority = rest.first?.lane.priority, offer.count < room {
            let level: ArraySlice<Read> = rest.prefix { $0.lane.priority == priority }
            rest.removeFirst(level.count)
            var hasMore: Bool = false
            let lanes: [[RunCandidate]] = level.map { read in
                let found: [RunCandidate] = seen.found[read.lane]?.candidates ?? []
                let free: Int =
                    read.tenantRoom - seen.foreignCount(ofTenant: read.lane) - offered[read.lane.tenant, default: 0]
                let taken: [RunCandidate] = Array(found.prefix(max(0, min(read.count, free))))
                offered[read.lane.tenant, default: 0] += taken.count
                hasMore = hasMore || taken.count < min(found.count, free)
                return taken
            }
            offer += Self.interleaved(lanes)
            // The next claim takes the rest of this priority first.
            if hasMore { break }
        }
        return Array(offer.prefix(max(0, room)))
    }

    /// Returns the first element of each list, then the second of each, and so on.
    private static func interleaved<Element>(_ lists: [[Element]]) -> [Element] {
        guard lists.count > 1 else { return lists.first ?? [] }
        return (0..<(lists.map(\.count).max() ?? 0)).flatMap { index in
            lists.compactMap { index < $0.count ? $0[index] : nil }
        }
    }
}
