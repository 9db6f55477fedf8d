struct SemaphoreState<Waiter> {
    let permits: Int
    private(set) var available: Int
    private var waiters = WaitQueue<(weight: Int, waiter: Waiter)>()

    init(permits: Int) {
        self.permits = permits
        available = permits
    }

    var waiting: Int { waiters.count }

    /// Fails while there are waiters, so that small requests do not starve a large one.
    mutating func tryAcquire(_ weight: Int) -> Bool {
        guard waiters.isEmpty, weight <= available else { return false }
        available -= weight
        return true
    }

    /// Returns nil if the permits are granted immediately. `weight` must be at most `permits`.
    mutating func acquire(_ weight: Int, _ waiter: Waiter) -> Ticket? {
        tryAcquire(weight) ? nil : waiters.join((weight, waiter))
    }

    /// Returns the waiters that now have their permits, or nil, changing nothing, if more are released than were taken.
    mutating func release(_ weight: Int) -> [Waiter]? {
        guard weight <= permits - available else { return nil }
        available += weight
        return serve()
    }

    /// Removes a waiter, which may unblock smaller requests behind it.
    mutating func cancel(_ ticket: Ticket) -> (leaver: Waiter?, granted: [Waiter]) {
        guard let leaver = waiters.leave(ticket) else { return (nil, []) }
        return (leaver.waiter, serve())
    }

    private mutating func serve() -> [Waiter] {
        var granted: [Waiter] = []
        while let next = waiters.first, next.weight <= available {
            available -= next.weight
            granted.append(next.waiter)
            _ = waiters.popFirst()
        }
        return granted
    }
}
