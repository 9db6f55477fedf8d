import ApusPrimitives

struct BulkheadState<Waiter: Sendable>: Sendable {
    enum Entrance: Hashable, Sendable {
        /// The call has a permit until `release`.
        case admitted
        /// The call is queued with this ticket number, until it is admitted or `leave` removes it.
        case waiting(UInt64)
        case rejected
    }

    private struct Entry: Sendable {
        let ticket: UInt64
        let caller: Int?
        let waiter: Waiter
    }

    private(set) var configuration: Bulkhead.Configuration
    private(set) var running = 0
    /// The permits of each caller, including those that were taken from the `PermitPool`.
    var shares: CallerShares = CallerShares()
    private var waiters: FairQueue<Entry> = FairQueue()
    private var lastTicket: UInt64 = 0
    private var lastReleased: MonotonicTime?
    /// The moving average of the time between releases while all permits are taken; nil until it is measured.
    private(set) var releaseInterval: Duration?

    init(_ configuration: Bulkhead.Configuration) {
        self.configuration = configuration
    }

    var waiting: Int { waiters.count }

    private var free: Int { configuration.maxConcurrent - running }

    /// Takes a free permit. Returns false if the caller has its share, or if a waiting call can use the permit.
    mutating func tryEnter(for caller: Int? = nil) -> Bool {
        guard shares.allows(caller, free: free), !waiters.hasNext(where: { shares.allows($0.caller, free: free) })
        else { return false }
        running += 1
        shares.acquired(by: caller)
        return true
    }

    /// Takes a permit, whether or not one is free.
    mutating func enterBeyondLimit() {
        running += 1
    }

    mutating func enter(_ waiter: Waiter, for caller: Int? = nil) -> Entrance {
        if tryEnter(for: caller) { return .admitted }
        guard waiters.count < configuration.maxWaiting else { return .rejected }
        lastTicket += 1
        waiters.append(Entry(ticket: lastTicket, caller: caller, waiter: waiter), to: caller)
        return .waiting(lastTicket)
    }

    /// Makes room in a full queue by removing the newest waiter of a caller that has more waiting than `caller`.
    mutating func evict(inFavorOf caller: Int?) -> Waiter? { waiters.evict(inFavorOf: caller)?.waiter }

    /// Removes a waiter that gave up. Does nothing if it has already been admitted.
    mutating func leave(_ number: UInt64, of caller: Int? = nil) {
        waiters.remove(from: caller) { $0.ticket == number }
    }

    /// Hands all free permits over to the lock-free `PermitPool`, and returns how many the caller must add to that
    /// pool. They count as `running` from then on. If a call is waiting, nothing is handed over.
    mutating func lend() -> Int {
        guard waiters.isEmpty, running < configuration.maxConcurrent else { return 0 }
        defer { running = configuration.maxConcurrent }
        return configuration.maxConcurrent - running
    }

    mutating func takeBack(_ count: Int) {
        running -= count
    }

    /// How far `running` exceeds `maxConcurrent`. That happens after the limit has been lowered, or `enterBeyondLimit`.
    var excess: Int { max(running - configuration.maxConcurrent, 0) }

    /// Releases a permit, and returns the waiter that gets it. Also measures the time between releases.
    mutating func release(at now: @autoclosure () -> MonotonicTime) -> Waiter? {
        assert(running > 0, "a bulkhead released more permits than were acquired")
        measure(now())
        return passOn()
    }

    /// Frees a permit, and returns the waiter that gets it. Unlike `release`, it records no timing. Call it directly
    /// for an unused permit, such as one given to a waiter that has just timed out.
    mutating func passOn() -> Waiter? {
        running = max(running - 1, 0)
        return admitNext()
    }

    /// Admits and returns the next waiter whose caller may have a free permit. Call it until it returns nil.
    mutating func admitNext() -> Waiter? {
        guard free > 0, let entry = waiters.next(where: { [shares, free] in shares.allows($0.caller, free: free) })
        else { return nil }
        running += 1
        shares.acquired(by: entry.caller)
        return entry.waiter
    }

    /// Changes the settings, and keeps the running and waiting calls. Call `admitNext` afterwards.
    mutating func reconfigure(_ configuration: Bulkhead.Configuration) {
        self.configuration = configuration
        discardSample()
    }

    /// The bulkhead averages the intervals between permit releases under full load, to predict waiting times. This
    /// method excludes the current interval from that average, for example because a permit was free.
    mutating func discardSample() {
        lastReleased = nil
    }

    private mutating func measure(_ now: @autoclosure () -> MonotonicTime) {
        guard running >= configuration.maxConcurrent else {
            return discardSample()
        }
        let moment = now()
        if let lastReleased {
            let sample = max(moment - lastReleased, .zero)
            releaseInterval = releaseInterval.map { $0 + (sample - $0) / 8 } ?? sample
        }
        lastReleased = moment
    }
}
