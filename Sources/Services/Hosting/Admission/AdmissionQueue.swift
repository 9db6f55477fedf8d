import ApusPrimitives
import ApusResilience
import DequeModule

/// A concurrency limit, and the queue of requests that wait for a permit. It does no I/O and reads no clock.
/// `Admission` adds the locking and the timers.
///
/// Clients are served round-robin, and each client's requests run in order of arrival.
struct AdmissionQueue<Request: AnyObject> {
    struct Rejection {
        let retryAfter: Duration
        /// Whether so many requests are being rejected that `retryAfter` has reached its upper limit.
        let isFlood: Bool
    }

    /// One interval of throughput measurement. It counts the requests that finished (`ended`) and those whose client
    /// disconnected (`abandoned`). Throughput is measured only while requests are waiting in the queue.
    private struct Window {
        let start: MonotonicTime
        var ended: Int = 0
        var abandoned: Int = 0
    }

    static var maxRetryAfter: Duration { .seconds(5) }
    private static var windowLength: Duration { .milliseconds(500) }
    /// The `Retry-After` values are chosen so that retries arrive at no more than this fraction of the throughput.
    private static var retryShare: Double { 0.25 }

    var limit: ConcurrencyLimit
    var maxWaiting: Int
    private(set) var waiting: Int = 0
    private var clients: [Int: Deque<Request>] = [:]
    /// The keys of `clients`, in the order in which they are served.
    private var rotation: Deque<Int> = []
    private var window: Window?
    /// The measured number of requests that finish per second; nil until the first measurement is complete.
    private var throughput: Double?
    /// Whether the newest request runs first (LIFO). This is set while many clients disconnect, because the clients of
    /// the oldest requests have then probably given up.
    private var servesNewest: Bool = false
    private var nextRetry: MonotonicTime = .zero

    init(limit: ConcurrencyLimit, maxWaiting: Int) {
        self.limit = limit
        self.maxWaiting = maxWaiting
    }

    mutating func admit(_ priority: RequestPriority, at now: MonotonicTime) -> ConcurrencyLimit.Permit? {
        guard waiting == 0, limit.inFlight < limit.limit(for: priority) else { return nil }
        return try? limit.acquire(priority, at: now)
    }

    /// Queues `request`. If the queue is full, this may evict a request of the client that has queued the most.
    ///
    /// - Returns: the time at which `request` must leave the queue, and the evicted request, if any. The result is nil
    ///   if there is no room for `request`, or if it is expected to miss its deadline.
    mutating func enqueue(_ request: Request, of client: Int, until deadline: MonotonicTime, at now: MonotonicTime)
        -> (expiry: MonotonicTime, evicted: Request?)?
    {
        let remaining: Duration = deadline - now
        let maxWait: Duration = remaining - min(max(remaining / 5, (limit.latency ?? .zero) * 2), remaining / 2)
        let own: Int = clients[client]?.count ?? 0
        let ahead: Int = servesNewest ? 0 : min(waiting, (own + 1) * clients.count)
        // Reject the request if serving the requests `ahead` of it would take longer than `maxWait`. Skip this check
        // for a short queue (at most the concurrency limit), because `throughput` can be much too low after a stall.
        if let throughput, ahead > limit.limit, Double(ahead) > throughput * maxWait.seconds { return nil }
        var evicted: Request?
        if waiting >= maxWaiting {
            // The queue is full. Evict a request of the client with the longest queue, but only if that queue is longer
            // than this client's by two or more.
            let otherClients: Int = clients.count - min(own, 1)
            let longestPossible: Int = waiting - own - (otherClients - 1)
            guard longestPossible > own + 1,
                let longest = rotation.max(by: { clients[$0]?.count ?? 0 < clients[$1]?.count ?? 0 }),
                let count = clients[longest]?.count, count > own + 1
            else { return nil }
            evicted = take(from: longest, at: count - 1)
        }
        if own == 0 { rotation.insert(client, at: servesNewest ? 0 : rotation.count) }
        clients[client, default: []].append(request)
        waiting += 1
        window = window ?? Window(start: now)
        return (now + maxWait, evicted)
    }

    /// Removes a request if it still waits.
    ///
    /// - Parameter isAbandoned: whether the client has disconnected.
    mutating func remove(_ request: Request, of client: Int, isAbandoned: Bool) {
        guard let index = clients[client]?.firstIndex(where: { $0 === request }) else { return }
        if isAbandoned { window?.abandoned += 1 }
        _ = take(from: client, at: index)
    }

    /// Releases the permit of a finished request, and updates the measured throughput.
    ///
    /// - Parameter isAbandoned: whether the client has disconnected.
    /// - Returns: the limit, if it has changed.
    mutating func release(
        _ permit: ConcurrencyLimit.Permit, _ outcome: ConcurrencyLimit.Outcome, isAbandoned: Bool, at now: MonotonicTime
    ) -> Int? {
        // A probe briefly lowers the concurrency limit to measure the baseline latency. Throughput is unusually low
        // during a probe, so restart the throughput measurement.
        if limit.isProbing, window != nil { window = Window(start: now) }
        window?.ended += 1
        if isAbandoned { window?.abandoned += 1 }
        // Measure the throughput once the window has lasted `windowLength` and has seen at least as many requests end
        // as the concurrency limit. Fewer requests could be a single burst, which would distort the result.
        if let window, now - window.start >= Self.windowLength, window.ended >= limit.limit {
            let measured: Double = Double(window.ended) / (now - window.start).seconds
            throughput = (measured + (throughput ?? measured)) / 2
            servesNewest = window.abandoned * 10 > window.ended
            self.window = Window(start: now)
        }
        return limit.release(permit, outcome, at: now)
    }

    /// Removes and returns the next request with its permit, if the concurrency limit allows another request.
    mutating func next(at now: MonotonicTime) -> (request: Request, permit: ConcurrencyLimit.Permit)? {
        guard limit.inFlight < limit.limit, let client = rotation.first, let count = clients[client]?.count,
            let permit = try? limit.acquire(.normal, at: now)
        else { return nil }
        if count > 1 { rotation.append(rotation.removeFirst()) }
        return take(from: client, at: servesNewest ? count - 1 : 0).map { ($0, permit) }
    }

    /// Counts a rejection, and returns the client's retry delay, which grows with the number of recent rejections.
    mutating func reject(at now: MonotonicTime) -> Rejection {
        let interval: Duration = .seconds(1 / (max(throughput ?? 1_000, 100) * Self.retryShare))
        let next: MonotonicTime = max(nextRetry, now) + interval
        guard next - now <= Self.maxRetryAfter else { return Rejection(retryAfter: Self.maxRetryAfter, isFlood: true) }
        nextRetry = next
        return Rejection(retryAfter: max(next - now, .seconds(1)), isFlood: false)
    }

    private mutating func take(from client: Int, at index: Int) -> Request? {
        let request: Request? = clients[client]?.remove(at: index)
        if clients[client]?.isEmpty == true, let position = rotation.firstIndex(of: client) {
            clients[client] = nil
            rotation.remove(at: position)
        }
        waiting -= 1
        if waiting == 0 {
            window = nil
            servesNewest = false
        }
        return request
    }
}
