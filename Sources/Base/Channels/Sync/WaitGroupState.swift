struct WaitGroupState<Waiter> {
    enum Change {
        /// The waiters to resume, in order; empty unless the count reached zero.
        case counted([Waiter])
        /// The count would become negative or overflow. Nothing has changed.
        case belowZero
    }

    private(set) var count = 0
    private var waiters = WaitQueue<Waiter>()

    mutating func add(_ change: Int) -> Change {
        let (sum, overflow) = count.addingReportingOverflow(change)
        guard !overflow, sum >= 0 else { return .belowZero }
        count = sum
        return .counted(sum == 0 ? waiters.popAll() : [])
    }

    mutating func wait(_ waiter: Waiter) -> Ticket? {
        count == 0 ? nil : waiters.join(waiter)
    }

    mutating func cancel(_ ticket: Ticket) -> Waiter? {
        waiters.leave(ticket)
    }
}
