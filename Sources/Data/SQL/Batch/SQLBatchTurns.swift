import ApusPrimitives

/// Decides when the lanes of a process commit. It is a value without I/O, which `SQLBatchScheduler` drives.
///
/// If every database committed as soon as it could, callers that pass through several batches would spread evenly over
/// them, and each commit would serve only a few. So only a limited number of lanes run at a time (each has a "turn"),
/// the longest queue first. After a large commit, a short queue also waits while its callers are still arriving.
///
/// With few callers, the cores that are left to them are often idle. The longest queue may then take a spare turn.
struct SQLBatchTurns<Lane: Identifiable, Source> {
    struct Start {
        let lane: Lane
        let sources: [Source]
    }

    private struct Entry {
        let lane: Lane
        var sources: [Source]
        var count: Int
        /// The inputs of its current run.
        var started: Int = 0
        /// When it began to wait or to run.
        var since: MonotonicTime
        var isRunning = false
        var hasTurn = false
    }

    /// The fewest inputs for the spare turn. Smaller commits would cost more than the idle core gains.
    private static var minSpareInputs: Int { 12 }
    /// With this many callers the cores are busy, and the spare turn would only make commits smaller.
    private static var manyCallers: Int { 128 }

    /// A lane that runs for longer loses its turn, so that a slow or blocked database holds up no other.
    private let maxTurn: Duration
    /// After this long without an arrival, no more callers are expected.
    private let maxGap: Duration
    /// A lane that has waited this long runs even if no turn is free.
    private let maxWait: Duration
    private var entries: [Entry] = []
    /// It is -1 while the spare turn is taken.
    private var freeTurns: Int
    /// An estimate of the callers that have left a batch and are on their way to the next.
    private var expected = 0
    private var expectedUntil = MonotonicTime.zero

    init(turns: Int, maxTurn: Duration) {
        freeTurns = turns
        self.maxTurn = maxTurn
        maxGap = maxTurn / 4
        maxWait = maxTurn * 10
    }

    /// Counts inputs that wait for `lane`.
    ///
    /// - Parameter source: their batch, unless an earlier call has named it since the lane last started.
    mutating func add(_ count: Int, to lane: Lane, from source: Source?, at now: MonotonicTime) {
        expect(now < expectedUntil || freeTurns <= 0 ? expected - 1 : 0, at: now)
        if let index = entries.firstIndex(where: { $0.lane.id == lane.id }) {
            entries[index].count += count
            if let source { entries[index].sources.append(source) }
        } else if let source {
            entries.append(Entry(lane: lane, sources: [source], count: count, since: now))
        }
    }

    /// Ends the run of a lane that has served `count` inputs.
    mutating func finish(_ lane: Lane, count: Int, at now: MonotonicTime) {
        guard let index = entries.firstIndex(where: { $0.lane.id == lane.id }) else { return }
        let ended = entries.remove(at: index)
        if ended.hasTurn { freeTurns += 1 }
        if !ended.sources.isEmpty {
            entries.append(Entry(lane: lane, sources: ended.sources, count: ended.count, since: now))
        }
        // Halving forgets the callers that never return, so batches shrink again after a burst.
        expect(expected / 2 + count, at: now)
    }

    mutating func takeStarts(at now: MonotonicTime) -> [Start] {
        for index in entries.indices where entries[index].hasTurn && entries[index].since + maxTurn <= now {
            entries[index].hasTurn = false
            freeTurns += 1
        }
        if freeTurns > 0, expectedUntil <= now { expected = 0 }
        var starts: [Start] = []
        while let index = next {
            freeTurns -= 1
            entries[index].hasTurn = true
            starts.append(begin(index, at: now))
        }
        for index in entries.indices where !entries[index].isRunning && entries[index].since + maxWait <= now {
            starts.append(begin(index, at: now))
        }
        return starts
    }

    /// When to call `takeStarts` next, which may be in the past; nil if no lane waits.
    var due: MonotonicTime? {
        // Entries are appended when they begin to wait.
        guard let oldest = entries.firstIndex(where: { !$0.isRunning }) else { return nil }
        if next != nil { return .zero }
        let limit = entries[oldest].since + maxWait
        if freeTurns > 0 { return min(limit, expectedUntil) }
        return entries.reduce(limit) { $1.hasTurn ? min($0, $1.since + maxTurn) : $0 }
    }

    /// The next lane to start. A lane that has half of the expected inputs does not wait for the rest, so that one
    /// group of callers commits while another computes.
    private var next: Int? {
        guard freeTurns > 0 || freeTurns == 0 && callers < Self.manyCallers else { return nil }
        var least = min(freeTurns > 0 ? expected / 2 : max(expected, Self.minSpareInputs), SQLBatchQueue.maxInputs)
        var longest: Int?
        for index in entries.indices where !entries[index].isRunning && entries[index].count >= least {
            longest = index
            least = entries[index].count + 1
        }
        return longest
    }

    private var callers: Int { entries.reduce(expected) { $0 + $1.count + $1.started } }

    private mutating func expect(_ count: Int, at now: MonotonicTime) {
        expected = max(0, count)
        expectedUntil = now + maxGap
    }

    private mutating func begin(_ index: Int, at now: MonotonicTime) -> Start {
        entries[index].isRunning = true
        entries[index].started = exchange(&entries[index].count, with: 0)
        entries[index].since = now
        return Start(lane: entries[index].lane, sources: exchange(&entries[index].sources, with: []))
    }
}
