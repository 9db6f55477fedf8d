import ApusPrimitives
import HeapModule

/// Many alarms at the cost of one sleeping task.
///
/// Nearly every deadline is cancelled, and a cancelled sleep keeps its timer (about 750 bytes) until it would have
/// fired. Here, setting or cancelling an alarm takes one lock and allocates nothing once the tables have grown. Alarms
/// within one millisecond fire together, at its end.
final class Alarms: Sendable {
    struct Alarm: Comparable, Sendable {
        fileprivate let tick: Int64
        /// Distinguishes it from the other alarms that use its slot before or after it.
        fileprivate let id: UInt64
        fileprivate let slot: Int

        static func < (left: Alarm, right: Alarm) -> Bool { (left.tick, left.id) < (right.tick, right.id) }
    }

    private struct Slot {
        /// Zero while the slot is free.
        var id: UInt64 = 0
        var action: (@Sendable () -> Void)?
    }

    private struct State {
        var slots: [Slot] = []
        var freeSlots: [Int] = []
        /// Every alarm that is set, and cancelled ones that have not been removed yet.
        var queue = Heap<Alarm>()
        var lastID: UInt64 = 0
        /// When the sleeper wakes; nil when there is none.
        var wakes: Int64?
        var sleeper: Task<Void, Never>?
        /// Identifies the current sleeper; a replaced one has a lower generation.
        var generation: UInt64 = 0

        var setCount: Int { slots.count - freeSlots.count }

        func isSet(_ alarm: Alarm) -> Bool { slots[alarm.slot].id == alarm.id }

        /// Frees the slot of an alarm and returns its action; nil if it has fired or was cancelled.
        mutating func take(_ alarm: Alarm) -> (@Sendable () -> Void)? {
            guard isSet(alarm) else { return nil }
            freeSlots.append(alarm.slot)
            return exchange(&slots[alarm.slot], with: Slot()).action
        }
    }

    /// The longest sleep, in milliseconds. It bounds how long the timer of a replaced sleeper stays allocated.
    private static let longestSleep: Int64 = 1000
    /// The queue may keep this many cancelled alarms, or as many as are set.
    private static let maxCancelled = 1024

    private let now: @Sendable () -> MonotonicTime
    private let sleepUntil: @Sendable (MonotonicTime) async throws -> Void
    private let state = Locked(State())

    init(
        now: @escaping @Sendable () -> MonotonicTime,
        sleepUntil: @escaping @Sendable (MonotonicTime) async throws -> Void
    ) {
        self.now = now
        self.sleepUntil = sleepUntil
    }

    /// - Parameter action: must be short, because it runs on the sleeper's task.
    func set(_ moment: MonotonicTime, _ action: @escaping @Sendable () -> Void) -> Alarm {
        let tick = Self.tick(notBefore: moment)
        let (alarm, isEarliest) = state.withLock { state in
            state.lastID += 1
            let alarm = Alarm(tick: tick, id: state.lastID, slot: state.freeSlots.popLast() ?? state.slots.count)
            if alarm.slot == state.slots.count { state.slots.append(Slot()) }
            state.slots[alarm.slot] = Slot(id: alarm.id, action: action)
            state.queue.insert(alarm)
            return (alarm, state.wakes.map { tick < $0 } ?? true)
        }
        guard isEarliest else { return alarm }
        let wakes = min(tick, Self.tick(notBefore: now()) + Self.longestSleep)
        state.withLock { state in
            if state.wakes.map({ wakes < $0 }) ?? true { startSleeper(until: wakes, &state) }
        }
        return alarm
    }

    func cancel(_ alarm: Alarm) {
        // The action is returned so that what it captured is released outside the lock.
        _ = state.withLock { state in
            let action = state.take(alarm)
            // Purges in batches, because removing one element from the heap costs as much as rebuilding it.
            if state.queue.count - state.setCount > max(Self.maxCancelled, state.setCount) {
                state.queue.removeAll { [slots = state.slots] in slots[$0.slot].id != $0.id }
            }
            return action
        }
    }

    /// The number of alarms that are set, and the length of the queue, which includes cancelled ones.
    var counts: (alarms: Int, queued: Int) {
        state.withLock { ($0.setCount, $0.queue.count) }
    }

    private func startSleeper(until tick: Int64, _ state: inout State) {
        state.sleeper?.cancel()
        state.generation += 1
        state.wakes = tick
        let generation = state.generation
        state.sleeper = Task.detached(priority: .high) { [self] in
            var next: Int64? = tick
            while let tick = next {
                do { try await sleepUntil(MonotonicTime(nanoseconds: tick * 1_000_000)) } catch { return }
                next = goOff(generation)
            }
        }
    }

    /// Runs the due alarms, and returns the next tick to wake at; nil if none is left or this sleeper was replaced.
    private func goOff(_ generation: UInt64) -> Int64? {
        let present = now().nanoseconds / 1_000_000
        let (due, next) = state.withLock { state -> ([@Sendable () -> Void], Int64?) in
            guard state.generation == generation else { return ([], nil) }
            var due: [@Sendable () -> Void] = []
            while let first = state.queue.min, first.tick <= present || !state.isSet(first) {
                state.queue.removeMin()
                if let action = state.take(first) { due.append(action) }
            }
            state.wakes = state.queue.min.map { min($0.tick, present + Self.longestSleep) }
            if state.wakes == nil { state.sleeper = nil }
            return (due, state.wakes)
        }
        for action in due { action() }
        return next
    }

    private static func tick(notBefore moment: MonotonicTime) -> Int64 {
        let whole = moment.nanoseconds / 1_000_000
        return moment.nanoseconds % 1_000_000 > 0 ? whole + 1 : whole
    }
}
