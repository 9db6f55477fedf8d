/// The pure state of a `ReadWriteLock`.
///
/// Invariant: tasks wait only while a writer holds the lock or is first in the queue. So a reader acquires it
/// immediately exactly if there is no writer and no waiter, and neither side starves the other.
struct ReadWriteState<Waiter> {
    enum Access { case read, write }

    private(set) var readers = 0
    private(set) var isWriting = false
    private var waiters = WaitQueue<(access: Access, waiter: Waiter)>()

    var waiting: Int { waiters.count }

    mutating func tryLock(_ access: Access) -> Bool {
        guard waiters.isEmpty, isFree(for: access) else { return false }
        take(access)
        return true
    }

    mutating func lock(_ access: Access, _ waiter: Waiter) -> Ticket? {
        tryLock(access) ? nil : waiters.join((access, waiter))
    }

    /// Returns the waiters that now hold the lock: a writer, or all readers up to the next writer.
    mutating func unlock(_ access: Access) -> [Waiter] {
        switch access {
        case .read: readers -= 1
        case .write: isWriting = false
        }
        return serve()
    }

    /// Removes a waiter. If it is a writer, that may unblock the readers behind it.
    mutating func cancel(_ ticket: Ticket) -> (leaver: Waiter?, granted: [Waiter]) {
        guard let leaver = waiters.leave(ticket) else { return (nil, []) }
        return (leaver.waiter, serve())
    }

    private mutating func serve() -> [Waiter] {
        var granted: [Waiter] = []
        while let next = waiters.first, isFree(for: next.access) {
            take(next.access)
            granted.append(next.waiter)
            _ = waiters.popFirst()
        }
        return granted
    }

    private func isFree(for access: Access) -> Bool {
        !isWriting && (access == .read || readers == 0)
    }

    private mutating func take(_ access: Access) {
        switch access {
        case .read: readers += 1
        case .write: isWriting = true
        }
    }
}
