import ApusChannels
import ApusPrimitives
import ApusRPC
import ApusResilience

/// Admits, queues or rejects the requests of one `Kind`. It is not used if `HostSettings.maxWaitingRequests` is 0.
final class Admission: Sendable {
    /// A category of requests. Each has its own concurrency limit and queue, so that none starves another.
    enum Kind: Hashable {
        case read, write, upload
        /// The calls of one RPC method. With a shared limit, methods that call each other could deadlock.
        case call(String)
    }

    struct Terms {
        var deadline: Deadline? = .current
        var priority: RequestPriority = .current
        /// Whether the caller's deadline is so short that missing it must not count as a sign of overload.
        let isHurried: Bool
    }

    private typealias Request = Waiter<ConcurrencyLimit.Permit?>
    private typealias Queue = AdmissionQueue<Request>

    /// Latency below this value never lowers the concurrency limit. Some added latency is worth accepting, because
    /// concurrent requests can share work such as a database write, which makes each one cheaper.
    private static let targetLatency: Duration = .milliseconds(250)
    private static let initialLimit: Int = 256
    /// The maximum number of 503 responses being delayed at one time. The delay slows clients that retry too fast.
    private static let maxDelayed: Int = 10_000

    private let kind: Kind
    private let name: String
    private let queue: Locked<Queue>
    private let delayed: Locked<Int> = Locked(0)
    private let record: @Sendable (PolicyEvent) -> Void

    /// - Parameter name: the name of the host's `ResiliencePolicy`, under which rejections are recorded.
    init(of kind: Kind, name: String, settings: HostSettings, record: @escaping @Sendable (PolicyEvent) -> Void) {
        self.kind = kind
        self.name = name
        self.record = record
        queue = Locked(Queue(limit: Self.limit(of: kind, settings), maxWaiting: settings.maxWaitingRequests))
    }

    static func limit(of kind: Kind, _ settings: HostSettings) -> ConcurrencyLimit {
        var limit = ConcurrencyLimit(configuration: configuration(of: kind, settings))
        limit.targetLatency = targetLatency
        return limit
    }

    private static func configuration(of kind: Kind, _ settings: HostSettings) -> ConcurrencyLimit.Configuration {
        // Uploads get a fixed limit, because their latency depends on the client and says nothing about the load. The
        // limit is low, because uploads use much memory.
        let maxLimit: Int = kind == .upload ? settings.maxConcurrentRequests / 4 : settings.maxConcurrentRequests
        return ConcurrencyLimit.Configuration(
            initialLimit: initialLimit, minimumLimit: kind == .upload ? maxLimit : settings.minConcurrentRequests,
            maximumLimit: maxLimit, tolerance: 2, shares: .init(normal: 1))
    }

    func update(_ settings: HostSettings, at now: MonotonicTime) {
        queue.withLock { $0.limit.reconfigure(Self.configuration(of: kind, settings), at: now) }
        startNext(at: now)
    }

    /// Waits for a permit, and then runs `body`.
    ///
    /// - Parameters:
    ///   - client: the key of the request's caller; nil for background work, which has no share.
    ///   - connection: the HTTP connection; nil for an RPC call. Under heavy overload, HTTP clients are slowed down by
    ///     delaying their 503. An RPC call gets its 503 immediately, so that it can try another instance.
    /// - Throws: `Problem` 503 without running `body`; `CancellationError`; the error of `body`.
    @inline(__always)
    func run<Value>(
        _ terms: Terms, client: Int?, connection: ConnectionControl?, on time: TimeSource,
        _ body: () async throws -> Value
    ) async throws -> Value {
        let permit: ConcurrencyLimit.Permit
        if let free = queue.withLock({ $0.admit(terms.priority, for: client, at: time.now()) }) {
            permit = free
        } else {
            permit = try await wait(terms, client: client, connection: connection, on: time)
        }
        var hasSucceeded: Bool = false
        defer {
            let isLate: Bool = !hasSucceeded && !terms.isHurried && terms.deadline?.hasPassed(at: time.now()) == true
            let outcome: ConcurrencyLimit.Outcome = hasSucceeded ? .completed : isLate ? .dropped : .ignored
            release(permit, outcome, isAbandoned: connection?.hasEnded == true, on: time)
        }
        let value: Value = try await body()
        hasSucceeded = true
        return value
    }

    private func release(
        _ permit: ConcurrencyLimit.Permit, _ outcome: ConcurrencyLimit.Outcome,
        isAbandoned: Bool, on time: TimeSource
    ) {
        let now: MonotonicTime = time.now()
        let limit: Int? = queue.withLock { $0.release(permit, outcome, isAbandoned: isAbandoned, at: now) }
        if let limit, kind == .write { record(.limitChanged(to: limit)) }
        startNext(at: now)
    }

    private func startNext(at now: MonotonicTime) {
        while let (request, permit) = queue.withLock({ $0.next(at: now) }) {
            if request.begin() {
                request.answer(.success(permit))
            } else {
                _ = queue.withLock { $0.limit.release(permit, .ignored, at: now) }
            }
        }
    }

    @inline(never)
    private func wait(_ terms: Terms, client: Int?, connection: ConnectionControl?, on time: TimeSource)
        async throws -> ConcurrencyLimit.Permit
    {
        let start: MonotonicTime = time.now()
        let deadline: MonotonicTime = terms.deadline?.expires ?? start + Queue.maxRetryAfter
        let halfway: MonotonicTime = start + (deadline - start) / 2
        // If the client has retried sooner than `Retry-After` allowed, delay the request before queueing it.
        if let retry = connection?.retry, retry.client == client, retry.time > start {
            try await time.sleep(until: min(retry.time, halfway))
        }
        // Requests below `.normal` priority are rejected, not queued.
        if terms.priority >= .normal,
            let permit = try await permit(
                of: client, isCritical: terms.priority == .critical, until: deadline, on: time)
        {
            guard connection?.hasEnded == true else {
                record(.admitted(waited: time.now() - start))
                return permit
            }
            // The client half-closed the connection while it waited, so it has probably left. Release the permit, and
            // send a 503 in case it is still listening.
            release(permit, .ignored, isAbandoned: true, on: time)
        }
        try await reject(client, on: connection, delayingUntil: halfway, on: time)
    }

    /// Rejects a request with 503. This is kept out of line, so that its local variables do not enlarge the async frame
    /// of every waiting request.
    @inline(never)
    private func reject(
        _ client: Int?, on connection: ConnectionControl?, delayingUntil halfway: MonotonicTime, on time: TimeSource
    ) async throws -> Never {
        let now: MonotonicTime = time.now()
        let (rejection, message): (Queue.Rejection, String) = queue.withLock {
            (
                $0.reject(at: now),
                "The request cannot be served in time: \($0.limit.inFlight) are running and \($0.waiting) are waiting"
            )
        }
        record(.rejected(by: .loadShedding, ResilienceError(code: .overloaded, message: message, policy: name)))
        var retryAfter: Duration = rejection.retryAfter
        if rejection.isFlood, connection?.hasEnded == false, delayed.withLock({ $0 < Self.maxDelayed }) {
            // So many requests are being rejected that clients are probably ignoring `Retry-After`. Slow them down by
            // making them wait for this 503.
            delayed.withLock { $0 += 1 }
            defer { delayed.withLock { $0 -= 1 } }
            try await time.sleep(until: min(now + retryAfter, halfway))
            retryAfter = max(retryAfter - (time.now() - now), .seconds(1))
        }
        connection?.retry = (client, time.now() + retryAfter)
        var problem: Problem = .unavailable("\(message).", policy: "concurrency-limit", retryAfter: retryAfter)
        problem.headers[ServiceResponse.unprocessedHeader] = "1"
        throw problem
    }

    /// Queues the request until it gets a permit. Returns nil if the queue rejects or evicts it, or it times out.
    private func permit(of client: Int?, isCritical: Bool, until deadline: MonotonicTime, on time: TimeSource)
        async throws -> ConcurrencyLimit.Permit?
    {
        var queued: (request: Request, alarm: TimeSource.Alarm)?
        var permit: ConcurrencyLimit.Permit?
        defer {
            queued?.alarm.cancel()
            if let request = queued?.request, permit == nil {
                queue.withLock { $0.remove(request, of: client, isCritical: isCritical, isAbandoned: Task.isCancelled) }
                if Task.isCancelled { record(.abandoned) }
            }
        }
        permit = try await Request.wait { request in
            let now: MonotonicTime = time.now()
            guard
                let entry = queue.withLock({
                    $0.enqueue(request, of: client, isCritical: isCritical, until: deadline, at: now)
                })
            else {
                return request.answer(.success(nil))
            }
            queued = (request, time.setAlarm(at: entry.expiry) { if request.begin() { request.answer(.success(nil)) } })
            entry.evicted?.answer(.success(nil))
            // No permit was free when this request arrived, but one may have been released before `enqueue`.
            startNext(at: now)
        }
        return permit
    }
}

extension ServiceHost {
    func admission(of kind: Admission.Kind) -> Admission? {
        guard settings.maxWaitingRequests > 0 else { return nil }
        return admissions.withLock { all in
            let admission: Admission =
                all[kind] ?? Admission(of: kind, name: policy.name, settings: live.current, record: recorder.record)
            all[kind] = admission
            return admission
        }
    }
}
