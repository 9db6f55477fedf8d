import ApusPrimitives
import ApusResilience
import DequeModule

/// Assigns messages to a group's members, for every engine. It handles key order, credits, timeouts and attempts.
///
/// It is a state machine without I/O or a clock. It holds the messages that were read ahead, keyed by `tag.message`.
package final class Dispatcher {
    private enum Stage: Equatable {
        /// Waits until the earlier messages with its key are removed.
        case queued
        /// Waits for a member to take it.
        case ready
        /// Waits out a backoff, and then becomes `ready`.
        case resting
        /// Delivered to a member. An ack removes it. If it fails or the member leaves, it is retried or becomes `dead`.
        case held(member: Int)
        /// A dead letter. The engine removes it once it is stored in the dead-letter topic.
        case dead
    }

    // Safe: no closure that runs during an access to an unchecked property touches that property.
    private final class Entry {
        /// Its `attempt` counts the attempts so far.
        @exclusivity(unchecked) var delivery: Delivery
        @exclusivity(unchecked) var stage = Stage.queued
        /// The end of its backoff or of its ack timeout.
        var due: UnixTime
        /// Whether its last attempt ended without a verdict.
        var wasLost: Bool
        /// Whether an earlier message with its key has not been removed. It can still be held, as part of a sequence.
        var isBehind: Bool = false
        let byteCount: Int

        init(_ delivery: Delivery, due: UnixTime) {
            (byteCount, wasLost, self.due) = (delivery.message.byteCount, delivery.attempt > 0 && due == 0, due)
            self.delivery = delivery
        }

        func isHeld(as tag: Delivery.Tag, by member: Int) -> Bool {
            delivery.tag == tag && stage == .held(member: member)
        }
    }

    private struct Holding {
        var count = 0
        var isExclusive = false
    }

    /// The largest number of consecutive messages of one key that a member takes together.
    private static let maxSequence: Int = 64

    package var group: ConsumerGroup
    /// The members that take sequences; see `SequenceConsumer`.
    package var sequenceMembers: Set<Int> = []
    /// The new dead letters. The engine must store them, and then call `remove` for each.
    package var deadLetters: [Delivery] = []
    /// The earliest time at which `advance` may have something to do.
    package private(set) var nextDue = UnixTime.max
    @exclusivity(unchecked) private var entries: [Int: Entry] = [:]
    /// The messages that wait behind the current one of each key.
    @exclusivity(unchecked) private var queues: [String: Deque<Entry>] = [:]
    @exclusivity(unchecked) private var ready: Deque<Entry> = []
    private var holdings: [Int: Holding] = [:]
    private var deliveries = 0
    private var advancedTo: UnixTime = 0
    private var random = SeededRandom(seed: 1)
    private let keepsKeylessRetries: Bool

    /// - Parameter keepsKeylessRetries: false if the engine itself delays retries without a key and readmits them.
    package init(_ group: ConsumerGroup, keepsKeylessRetries: Bool = true) {
        (self.group, self.keepsKeylessRetries) = (group, keepsKeylessRetries)
    }

    package var readyCount: Int { ready.count }

    func held(by member: Int) -> Int { holdings[member]?.count ?? 0 }

    func isHeld(_ tag: Delivery.Tag, by member: Int) -> Bool {
        entries[tag.message]?.isHeld(as: tag, by: member) ?? false
    }

    package func hasKey(_ tag: Delivery.Tag) -> Bool { entries[tag.message]?.delivery.message.key != nil }

    package func holdsAny(inPartition partition: Int) -> Bool {
        entries.values.contains { entry in
            if case .held = entry.stage { entry.delivery.partition == partition } else { false }
        }
    }

    /// - Parameters:
    ///   - delivery: its `attempt` counts the attempts so far.
    ///   - due: the end of its backoff after a nack; 0 if it had no verdict.
    package func admit(_ delivery: consuming Delivery, due: UnixTime = 0) {
        let entry = Entry(delivery, due: due)
        entries[entry.delivery.tag.message] = entry
        if let key = entry.delivery.message.key {
            entry.isBehind = queues[key]?.append(entry) != nil
            if entry.isBehind { return }
            queues[key] = []
        }
        offer(entry)
    }

    package func take(for member: Int, credit: Int, at now: UnixTime) -> [Delivery] {
        var (holding, taken, bytes) = (holdings[member] ?? Holding(), [Delivery](), 0)
        taken.reserveCapacity(min(credit, ready.count))
        let timeout = now + group.ackTimeout.wholeMilliseconds
        func hold(_ entry: Entry) {
            deliveries += 1
            holding.count += 1
            entry.delivery.attempt += 1
            (entry.delivery.tag.delivery, entry.stage, entry.due) = (deliveries, .held(member: member), timeout)
            nextDue = min(nextDue, timeout)
            taken.append(entry.delivery)
        }
        while holding.count < credit, !holding.isExclusive, let entry = ready.first {
            bytes += entry.byteCount
            // The last attempt is made alone, so that a message that crashes its consumer does not fail other messages.
            let isSuspect = entry.wasLost && isLast(entry.delivery.attempt + 1)
            if isSuspect && holding.count > 0 || bytes > MessageLimits.maxBatchBytes && !taken.isEmpty { break }
            ready.removeFirst()
            holding.isExclusive = isSuspect
            hold(entry)
        }
        // The first message of every key comes before the later ones of any. Retries are made alone.
        for first in sequenceMembers.contains(member) && !isLast(1) ? taken : [] where first.attempt == 1 {
            guard let key = first.message.key, let queue = queues[key] else { continue }
            for entry in queue.prefix(Self.maxSequence - 1) {
                guard holding.count < credit, entry.stage == .queued, entry.delivery.attempt == 0,
                    bytes + entry.byteCount <= MessageLimits.maxBatchBytes
                else { break }
                bytes += entry.byteCount
                hold(entry)
            }
        }
        holdings[member] = holding
        return taken
    }

    /// Applies acks, and returns the finished messages. Late and duplicate acks are ignored.
    package func acknowledge(_ tags: [Delivery.Tag], by member: Int) -> [Int] {
        var finished: [Int] = []
        for tag in tags {
            guard let index = entries.index(forKey: tag.message), entries[index].value.isHeld(as: tag, by: member),
                !entries[index].value.isBehind
            else { continue }
            forget(entries.remove(at: index).value)
            finished.append(tag.message)
        }
        if !finished.isEmpty { holdings[member] = Holding(count: held(by: member) - finished.count) }
        return finished
    }

    /// Applies a nack or a reject.
    ///
    /// - Returns: the retry for the engine to record; nil for a late or duplicate verdict, and for a dead letter.
    package func fail(_ tag: Delivery.Tag, _ verdict: Verdict, by member: Int, at now: UnixTime) -> (
        delivery: Delivery, due: UnixTime
    )? {
        guard let entry = entries[tag.message], entry.isHeld(as: tag, by: member) else { return nil }
        release(entry)
        if entry.isBehind {
            // It cannot have been handled, so any verdict only returns it.
            entry.delivery.attempt -= 1
            entry.stage = .queued
            entry.due = 0
            return (entry.delivery, 0)
        }
        switch verdict {
        case .nack(let delay?, _) where verdict.postponement != nil:
            entry.delivery.attempt -= 1
            entry.due = now + delay.wholeMilliseconds
        case .reject(let reason) where isLast(.max), .nack(_, let reason) where isLast(entry.delivery.attempt):
            bury(entry, reason)
            return nil
        case .nack(let delay?, _):
            entry.due = now + delay.wholeMilliseconds
        default:
            entry.due = now + group.retry.delay(afterAttempt: entry.delivery.attempt, using: &random).wholeMilliseconds
        }
        entry.wasLost = false
        if keepsKeylessRetries || entry.delivery.message.key != nil { offer(entry) } else { remove(tag.message) }
        return (entry.delivery, entry.due)
    }

    /// Ends the backoffs and timeouts that are due.
    package func advance(to now: UnixTime) {
        if now < advancedTo { shiftWaits(by: now - advancedTo) }
        advancedTo = now
        guard now >= nextDue else { return }
        var next = UnixTime.max
        let due = select { entry in
            if entry.stage == .queued || entry.stage == .ready || entry.stage == .dead { return false }
            if entry.due > now { next = min(next, entry.due) }
            return entry.due <= now
        }
        nextDue = next
        for entry in due { offerAgain(entry) }
    }

    /// Preserves the remaining length of backoffs and timeouts when the clock is set back.
    private func shiftWaits(by step: Int) {
        for entry in entries.values where entry.due > 0 { entry.due = max(1, entry.due + step) }
        if nextDue != .max { nextDue += step }
    }

    /// Starts the timeouts of deliveries again, and returns those that the member still holds.
    package func restartTimeouts(of taken: [Delivery], by member: Int, at now: UnixTime) -> [Delivery] {
        let (held, timeout) = (taken.filter { isHeld($0.tag, by: member) }, now + group.ackTimeout.wholeMilliseconds)
        for delivery in held { entries[delivery.tag.message]?.due = timeout }
        nextDue = min(nextDue, timeout)
        return held
    }

    package func tags(heldBy member: Int) -> [Delivery.Tag] {
        select { $0.stage == .held(member: member) }.map(\.delivery.tag)
    }

    package func leave(_ member: Int) {
        for entry in select({ $0.stage == .held(member: member) }) { offerAgain(entry) }
        holdings[member] = nil
        sequenceMembers.remove(member)
    }

    /// Forgets a message that has had its verdict, and releases the next one with its key.
    package func remove(_ number: Int) {
        if let entry = entries.removeValue(forKey: number) { forget(entry) }
    }

    private func forget(_ entry: Entry) {
        guard let key = entry.delivery.message.key, let index = queues.index(forKey: key) else { return }
        guard let next = queues.values[index].popFirst() else { return _ = queues.remove(at: index) }
        next.isBehind = false
        if next.stage == .queued { offer(next) }
    }

    /// Forgets messages at any stage.
    package func discard(keepingHeld: Bool, where isGone: (Delivery) -> Bool) {
        for key in Array(queues.keys) {
            queues[key]?.removeAll { isGone($0.delivery) && ($0.stage == .queued || !keepingHeld) }
        }
        ready.removeAll { isGone($0.delivery) }
        deadLetters.removeAll(where: isGone)
        for entry in select({ isGone($0.delivery) }) {
            if case .held = entry.stage, keepingHeld { continue }
            if entry.isBehind {
                release(entry)
                entries[entry.delivery.tag.message] = nil
            } else {
                release(entry)
                remove(entry.delivery.tag.message)
            }
        }
    }

    private func select(_ isWanted: (Entry) -> Bool) -> [Entry] {
        entries.values.filter(isWanted).sorted { $0.delivery.tag.message < $1.delivery.tag.message }
    }

    private func isLast(_ attempt: Int) -> Bool {
        attempt >= group.retry.maxAttempts && !Topic.holdsDeadLetters(group.topic)
    }

    private func offer(_ entry: Entry) {
        if entry.wasLost, isLast(entry.delivery.attempt) {
            bury(entry, "its consumer ended, or exceeded the ackTimeout")
        } else if entry.due > advancedTo {
            (entry.stage, nextDue) = (.resting, min(nextDue, entry.due))
        } else {
            entry.stage = .ready
            ready.append(entry)
        }
    }

    private func offerAgain(_ entry: Entry) {
        (entry.wasLost, entry.due) = (entry.stage != .resting, 0)
        release(entry)
        if entry.isBehind { entry.stage = .queued } else { offer(entry) }
    }

    private func release(_ entry: Entry) {
        guard case .held(let member) = entry.stage else { return }
        holdings[member] = Holding(count: held(by: member) - 1)
    }

    private func bury(_ entry: Entry, _ reason: String) {
        entry.stage = .dead
        var letter = entry.delivery
        letter.message = letter.message.dead(because: "attempt \(letter.attempt): \(reason)")
        deadLetters.append(letter)
    }
}
