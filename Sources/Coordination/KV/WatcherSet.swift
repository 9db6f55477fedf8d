import ApusPrimitives
import DequeModule

package struct WatcherID: RawRepresentable, Hashable, Comparable, Sendable {
    package let rawValue: Int64

    package init(rawValue: Int64) {
        self.rawValue = rawValue
    }

    package static func < (left: Self, right: Self) -> Bool {
        left.rawValue < right.rawValue
    }

    /// A small number that is unique among the set's current watchers, for use as an array index.
    package var slot: Int { Int(rawValue & 0xFFFF_FFFF) }

    /// The ID of the next watcher to use this slot.
    fileprivate var successor: WatcherID { WatcherID(rawValue: rawValue &+ 1 << 32) }
}

/// The watchers of one store and their progress, as a value.
///
/// Call `advance(to:)` after the store has changed, and then `take` for each returned watcher until the result is
/// `idle`. A single-threaded server can call `serve` instead, which goes round-robin. A slow watcher keeps a bounded
/// backlog, and reads the rest from the store's history. If that has been compacted, it gets `compacted`, so no event
/// is silently skipped.
package struct WatcherSet: Sendable {
    /// The maximum number of events in one watcher's backlog.
    package let backlogLimit: Int
    /// The approximate maximum size of the keys and values in one watcher's backlog.
    package let backlogBytes: Int
    /// The maximum number of changes that one `take` or `advance` scans, except that a revision is never split.
    package let scanLimit: Int

    private struct Slot {
        /// The ID of the slot's watcher, or of its next one while it is free.
        var id: WatcherID
        var watcher: Watcher?
    }

    private var slots: [Slot] = []
    private var freeSlots: [Int] = []
    private var index = IntervalIndex()
    /// The round-robin queue. It has each watcher with pending events once, and some that are idle or removed.
    private var readyQueue: Deque<WatcherID> = []
    private var removedInQueue = 0
    private var wantingPrevious = 0
    /// Every watcher that is not lagging has taken or buffered all events up to this revision.
    private var published: Revision

    /// - Parameter revision: the current revision of the watched store.
    package init(at revision: Revision, backlogLimit: Int = 1_000, backlogBytes: Int = 4 << 20, scanLimit: Int = 10_000)
    {
        published = revision
        self.backlogLimit = max(1, backlogLimit)
        self.backlogBytes = max(1, backlogBytes)
        self.scanLimit = max(1, scanLimit)
    }

    package var count: Int { slots.count - freeSlots.count }

    private subscript(_ id: WatcherID) -> Watcher? {
        _read {
            if isThere(id) { yield slots[id.slot].watcher } else { yield nil }
        }
        _modify {
            if isThere(id) {
                yield &slots[id.slot].watcher
            } else {
                var none: Watcher?
                yield &none
            }
        }
    }

    private func isThere(_ id: WatcherID) -> Bool {
        id.slot < slots.count && slots[id.slot].id == id
    }

    /// Registers a watcher. One that starts in the past can be polled immediately.
    /// - Throws: `emptyRange`; `compacted` when the start has been compacted (or is negative, as in etcd).
    package mutating func add(_ request: WatchRequest, to store: KVStore) throws(KVError) -> WatcherID {
        if request.range.start.isEmpty || request.range.isEmpty { throw .emptyRange }
        let start = request.start == .zero ? store.revision.next : request.start
        guard start > .zero, start >= store.compactedRevision else { throw .compacted(store.compactedRevision) }
        let watcher = Watcher(request: request, next: start, isLagging: start <= published)
        let id: WatcherID
        if let slot = freeSlots.popLast() {
            id = slots[slot].id
            slots[slot].watcher = watcher
        } else {
            id = WatcherID(rawValue: Int64(slots.count))
            slots.append(Slot(id: id, watcher: watcher))
        }
        index.insert(request.range, id: id.rawValue)
        if request.previous { wantingPrevious += 1 }
        if start <= published { enqueue(to: id) }
        return id
    }

    package mutating func remove(_ id: WatcherID) {
        guard let watcher = self[id] else { return }
        slots[id.slot] = Slot(id: id.successor, watcher: nil)
        freeSlots.append(id.slot)
        index.remove(watcher.request.range, id: id.rawValue)
        if watcher.request.previous { wantingPrevious -= 1 }
        if watcher.isQueued { noteRemovedInQueue() }
    }

    /// Returns the revision up to which a watcher has taken all its events, as in etcd's progress notifications.
    /// Returns nil while it has pending events, or if it is unknown.
    package func progress(of id: WatcherID) -> Revision? {
        guard let watcher = self[id], !watcher.hasWork else { return nil }
        return published
    }
}

extension WatcherSet {
    /// Distributes the changes since the last call. Returns the watchers that were idle and now have pending events.
    package mutating func advance(to store: KVStore) -> [WatcherID] {
        guard store.revision > published else { return [] }
        let from = published.next
        published = store.revision
        var woken: [WatcherID] = []
        guard count > 0 else { return woken }
        do throws(KVError) {
            let (events, next) = try store.events(
                in: .all, from: from, limit: scanLimit, previous: wantingPrevious > 0)
            for event in events { handOut(event, waking: &woken) }
            if next <= published { fallBehind(at: next, waking: &woken) }
        } catch {
            fallBehind(at: from, waking: &woken)
        }
        return woken
    }

    private mutating func handOut(_ event: Event, waking woken: inout [WatcherID]) {
        var concerned: [WatcherID] = []
        index.forEach(containing: event.kv.key) { concerned.append(WatcherID(rawValue: $0)) }
        let (limit, limitBytes) = (backlogLimit, backlogBytes)
        for id in concerned where self[id]?.offer(event, limit: limit, limitBytes: limitBytes) == true {
            woken.append(id)
            enqueue(to: id)
        }
    }

    /// Makes all watchers read from the history, because there are too many changes or they were compacted.
    private mutating func fallBehind(at revision: Revision, waking woken: inout [WatcherID]) {
        for slot in slots.indices where slots[slot].watcher?.fallBehind(at: revision, published) == true {
            woken.append(slots[slot].id)
            enqueue(to: slots[slot].id)
        }
    }

    private mutating func enqueue(to id: WatcherID) {
        guard self[id]?.isQueued == false else { return }
        self[id]?.isQueued = true
        readyQueue.append(id)
    }

    /// The next events for a watcher.
    /// - Parameter limit: the approximate maximum number of events; a revision is never split.
    package mutating func take(_ id: WatcherID, from store: KVStore, limit: Int = 1_000) -> WatchOutput {
        let (scanLimit, published, limitBytes) = (scanLimit, published, backlogBytes)
        do throws(KVError) {
            return try self[id]?.take(
                limit: max(1, limit), limitBytes: limitBytes, scanLimit, from: store, published) ?? .unknown
        } catch {
            remove(id)
            return .compacted(store.compactedRevision)
        }
    }

    /// Takes the events of the next watcher in the queue. Returns nil if all are idle.
    ///
    /// A watcher with more events goes to the end of the queue, so none waits for more than one round.
    package mutating func serve(from store: KVStore, limit: Int = 1_000) -> (id: WatcherID, output: WatchOutput)? {
        while let id = nextTurn() {
            let output = take(id, from: store, limit: limit)
            returnTurn(id)
            if output != .idle { return (id, output) }
        }
        return nil
    }

    /// Dequeues the next watcher with pending events, if any. For callers that cannot serve every watcher right away.
    ///
    /// It is not queued again, even for new events, until it has taken all its events or `returnTurn` is called.
    package mutating func nextTurn() -> WatcherID? {
        while let id = readyQueue.popFirst() {
            guard isThere(id) else {
                removedInQueue -= 1
                continue
            }
            self[id]?.isQueued = false
            if self[id]?.hasWork == true { return id }
        }
        return nil
    }

    /// Puts a watcher at the end of the queue if it has pending events.
    package mutating func returnTurn(_ id: WatcherID) {
        if self[id]?.hasWork == true { enqueue(to: id) }
    }

    /// Counts a removed watcher in the queue, and purges such entries once they outnumber the live watchers.
    private mutating func noteRemovedInQueue() {
        removedInQueue += 1
        guard removedInQueue > count + 64 else { return }
        readyQueue = readyQueue.filter { isThere($0) }
        removedInQueue = 0
    }
}
