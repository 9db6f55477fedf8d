import ApusPrimitives
import Foundation

/// Decides when the batches of a process run.
///
/// If every database committed as soon as it could, callers that pass through several batches would spread evenly over them, and
/// each commit would serve a few. So the lanes take turns, the longest queue first, and the callers of one commit reach the next
/// together. A lane that has waited for `maxWait` runs without a turn, so a slow or blocked database holds up no other.
final class SQLBatchScheduler: Sendable {
    private struct Entry {
        let lane: SQLBatchLane
        var sources: [SQLBatchQueue] = []
        var count = 0
        var isRunning = false
        var hasTurn = false
        /// When it could have begun.
        var readySince = DispatchTime.now()

        var isReady: Bool { !isRunning && !sources.isEmpty }
    }

    private struct Start {
        let lane: SQLBatchLane
        let sources: [SQLBatchQueue]
    }

    private struct State {
        /// The lanes that wait or run.
        var entries: [Entry] = []
        var freeTurns: Int
        var isChoiceQueued = false
        var isAlarmSet = false

        /// Gives a free turn to the longest queue, if that has `least` inputs.
        mutating func takeTurn(least: Int) -> Start? {
            guard freeTurns > 0 else { return nil }
            var longest: Int?
            for place in entries.indices where entries[place].isReady && entries[place].count >= least {
                if longest.map({ entries[place].count > entries[$0].count }) ?? true { longest = place }
            }
            guard let longest else { return nil }
            freeTurns -= 1
            entries[longest].hasTurn = true
            return begin(longest)
        }

        mutating func begin(_ place: Int) -> Start {
            entries[place].isRunning = true
            entries[place].count = 0
            return Start(lane: entries[place].lane, sources: exchange(&entries[place].sources, with: []))
        }

        mutating func plan() -> Plan {
            guard !isChoiceQueued, freeTurns > 0 || !isAlarmSet,
                let since = entries.lazy.filter(\.isReady).map(\.readySince).min()
            else { return .nothing }
            if freeTurns > 0 {
                isChoiceQueued = true
                return .choose
            }
            isAlarmSet = true
            return .setAlarm(since + maxWait)
        }
    }

    private enum Plan {
        case nothing, choose
        case setAlarm(DispatchTime)
    }

    /// Half of the cores are left to the callers.
    static let shared = SQLBatchScheduler(turns: max(1, ProcessInfo.processInfo.activeProcessorCount / 2))
    /// A longer wait saves commits, but leaves a core idle while the lane with the turn waits for its disk or server.
    private static let maxWait = DispatchTimeInterval.milliseconds(
        ProcessInfo.processInfo.environment["APUS_SQL_BATCH_WAIT_MS"].flatMap { Int($0) }.map { min(max($0, 1), 1_000) }
            ?? 4)

    private let state: Locked<State>

    private init(turns: Int) {
        state = Locked(State(freeTurns: turns))
    }

    /// Counts inputs that have arrived.
    ///
    /// - Parameter source: their batch, unless the scheduler already knows that it has waiting inputs.
    func add(_ count: Int, to lane: SQLBatchLane, from source: SQLBatchQueue?) {
        follow(
            state.withLock { state in
                guard let place = state.entries.firstIndex(where: { $0.lane === lane }) else {
                    guard let source else { return .nothing }
                    state.entries.append(Entry(lane: lane, sources: [source], count: count))
                    return state.plan()
                }
                state.entries[place].count += count
                if let source { state.entries[place].sources.append(source) }
                return .nothing
            })
    }

    /// Ends the run of a lane that has served `count` inputs. `answer` resumes their callers.
    func finish(_ lane: SQLBatchLane, count: Int, answer: () -> Void) {
        let next = state.withLock { state -> Start? in
            guard let place = state.entries.firstIndex(where: { $0.lane === lane }) else { return nil }
            let ended = state.entries.remove(at: place)
            if ended.hasTurn { state.freeTurns += 1 }
            if !ended.sources.isEmpty {
                state.entries.append(Entry(lane: lane, sources: ended.sources, count: ended.count))
            }
            // A queue of similar size runs while these callers do. A shorter one waits for them, since they may join it.
            return state.takeTurn(least: (count + 1) / 2)
        }
        if let next { next.lane.start(next.sources) }
        answer()
        follow(state.withLock { $0.plan() })
    }

    private func follow(_ plan: Plan) {
        switch plan {
        case .nothing: break
        // The task runs after those that are ready now, which may add inputs; in an idle process, immediately.
        case .choose: Task.detached { self.choose() }
        case .setAlarm(let time): DispatchQueue.global().asyncAfter(deadline: time) { self.startOverdue() }
        }
    }

    private func choose() {
        start { state in
            state.isChoiceQueued = false
            var starts: [Start] = []
            while let start = state.takeTurn(least: 0) { starts.append(start) }
            return starts
        }
    }

    private func startOverdue() {
        let now = DispatchTime.now()
        start { state in
            state.isAlarmSet = false
            let overdue = state.entries.indices.filter {
                state.entries[$0].isReady && state.entries[$0].readySince + Self.maxWait <= now
            }
            return overdue.map { state.begin($0) }
        }
    }

    private func start(_ select: (inout State) -> [Start]) {
        let (starts, plan) = state.withLock { (select(&$0), $0.plan()) }
        for start in starts { start.lane.start(start.sources) }
        follow(plan)
    }
}
