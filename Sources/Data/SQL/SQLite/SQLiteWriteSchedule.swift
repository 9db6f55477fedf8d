import ApusResilience

/// Decides which transactions share a commit, and in which order. It is a value without I/O, which `SQLiteWriteQueue` drives.
///
/// Callers are served in rotation. That alone would make a caller with many quick writes wait for one slow body before each.
/// So after a slow body, the waiting writes of other callers go first, and are committed before its caller gets another turn.
struct SQLiteWriteSchedule<Write: Sendable>: Sendable {
    private struct Entry {
        let write: Write
        let caller: Int?
        let number: Int
    }

    private struct Group {
        /// The number of the first write that arrived too late for it.
        var end: Int = 0
        var count: Int = 0
        var time: Duration = .zero
        var lastCaller: Int?
        var hasSeveralCallers: Bool = false

        func hasOnly(_ caller: Int?) -> Bool { count == 0 || !hasSeveralCallers && lastCaller == caller }
    }

    static var maxGroupCount: Int { 128 }
    /// No further body joins a group whose bodies have taken this long.
    static var maxGroupTime: Duration { .milliseconds(250) }
    /// A caller counts as slow while its latest body has taken this long.
    static var minSlowTime: Duration { .milliseconds(50) }
    static var maxSlowCallers: Int { 1_024 }

    /// The number of writes so far, which is also the number of the next.
    private(set) var arrivals: Int = 0
    private var waiting: FairQueue<Entry> = FairQueue()
    private var renewals: [Entry] = []
    private var slowCallers: Set<Int?> = []
    /// Writes with a lower number have waited for the latest slow body. It is nil once they have run.
    private var overtakingEnd: Int?
    private var group: Group = Group()
    /// The caller of the write that `next` has returned last, unless that was a renewal.
    private var running: Int??

    var isEmpty: Bool { waiting.isEmpty && renewals.isEmpty }

    func count(ofRenewals: Bool) -> Int { ofRenewals ? renewals.count : waiting.count }

    /// - Parameter caller: nil for the writes of the platform and of background work, which count as one caller.
    mutating func append(_ write: Write, of caller: Int?, isRenewal: Bool = false) {
        let entry = Entry(write: write, caller: caller, number: arrivals)
        arrivals += 1
        if isRenewal { renewals.append(entry) } else { waiting.append(entry, to: caller) }
    }

    /// Removes the writes that were waiting when `arrivals` had the value `end`.
    mutating func remove(before end: Int) -> [Write] {
        var removed: [Write] = renewals.prefix { $0.number < end }.map(\.write)
        renewals.removeFirst(removed.count)
        while let entry = waiting.next(where: { $0.number < end }) { removed.append(entry.write) }
        return removed
    }

    mutating func beginGroup() { group = Group(end: arrivals) }

    /// Returns the next write of the group, or nil if it is time to commit.
    ///
    /// Renewals come last, even if they have arrived during the group. A slow body is therefore committed together with the
    /// renewals that it has delayed, and no other writer sees their claims expired.
    mutating func next() -> Write? {
        guard group.count < Self.maxGroupCount, group.time < Self.maxGroupTime, let entry = nextInRotation() else {
            running = .none
            return renewals.isEmpty ? nil : renewals.removeFirst().write
        }
        running = .some(entry.caller)
        return entry.write
    }

    /// Records how long the body of the write that `next` has returned took. Do not call it for one that was cancelled.
    mutating func record(_ time: Duration) {
        guard let caller = running else { return }
        group.hasSeveralCallers = !group.hasOnly(caller)
        group.lastCaller = caller
        group.count += 1
        group.time += time
        guard time >= Self.minSlowTime else {
            slowCallers.remove(caller)
            return
        }
        if slowCallers.count >= Self.maxSlowCallers { slowCallers.removeAll() }
        slowCallers.insert(caller)
        overtakingEnd = arrivals
    }

    private mutating func nextInRotation() -> Entry? {
        if let end = overtakingEnd, !waiting.hasNext(where: { $0.number < end && !slowCallers.contains($0.caller) }) {
            overtakingEnd = nil
        }
        return waiting.next { [group, slowCallers, overtakingEnd] entry in
            guard entry.number < group.end else { return false }
            return !slowCallers.contains(entry.caller) || overtakingEnd == nil && group.hasOnly(entry.caller)
        }
    }
}
