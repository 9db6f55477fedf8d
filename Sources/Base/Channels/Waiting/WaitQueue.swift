public import DequeModule

/// Identifies a waiter in a `WaitQueue`; never reused within one queue.
@usableFromInline
struct Ticket: Hashable, Sendable {
    @usableFromInline
    let number: UInt64

    @inlinable
    init(number: UInt64) {
        self.number = number
    }
}

/// A FIFO queue of waiters, any of which may leave.
///
/// Joining and popping are O(1), and leaving is amortised O(log n). A waiter that leaves from the middle leaves an
/// empty slot, and the queue is compacted once more than half of it is empty.
@usableFromInline
struct WaitQueue<Waiter> {
    @usableFromInline
    var slots: Deque<(ticket: Ticket, waiter: Waiter?)> = []
    @usableFromInline
    var lastTicket: UInt64 = 0
    @usableFromInline
    var count = 0

    @inlinable
    var isEmpty: Bool { count == 0 }

    /// The number of slots, including empty ones: at most 8 more than twice `count`.
    @inlinable
    var slotCount: Int { slots.count }

    @inlinable
    init() {}

    @inlinable
    var first: Waiter? { slots.first?.waiter }

    @inlinable
    mutating func join(_ waiter: Waiter) -> Ticket {
        let ticket = Ticket(number: lastTicket + 1)
        join(waiter, as: ticket)
        return ticket
    }

    /// Joins with a given ticket, for queues that share a counter. It must be larger than all earlier ones.
    @inlinable
    mutating func join(_ waiter: Waiter, as ticket: Ticket) {
        assert(ticket.number > lastTicket)
        lastTicket = ticket.number
        slots.append((ticket, waiter))
        count += 1
    }

    @inlinable
    mutating func popFirst() -> Waiter? {
        guard let waiter = slots.popFirst()?.waiter else { return nil }
        count -= 1
        dropEmptyFront()
        return waiter
    }

    @inlinable
    mutating func popAll() -> [Waiter] {
        defer {
            slots = []
            count = 0
        }
        return slots.compactMap { $0.waiter }
    }

    /// Removes a waiter. Returns nil if it has already left the queue.
    @inlinable
    mutating func leave(_ ticket: Ticket) -> Waiter? {
        guard let index = index(of: ticket), let waiter = slots[index].waiter else { return nil }
        slots[index].waiter = nil
        count -= 1
        dropEmptyFront()
        if slots.count > 2 * count + 8 { slots.removeAll { $0.waiter == nil } }
        return waiter
    }

    /// Keeps the invariant that the first slot is occupied.
    @inlinable
    mutating func dropEmptyFront() {
        while let slot = slots.first, slot.waiter == nil { slots.removeFirst() }
    }

    /// Uses binary search, since tickets increase along the queue.
    @inlinable
    func index(of ticket: Ticket) -> Int? {
        var (low, high) = (0, slots.count)
        while low < high {
            let middle = (low + high) / 2
            if slots[middle].ticket.number < ticket.number { low = middle + 1 } else { high = middle }
        }
        return low < slots.count && slots[low].ticket == ticket ? low : nil
    }
}
