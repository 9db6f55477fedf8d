public import ApusPrimitives
public import ApusResilience

/// The endpoints of one service as one caller sees them: chooses one for each call, and learns from how the calls end.
///
/// A pure value: time is passed in, and random numbers come from the seed. It keeps state only for listed endpoints.
///
///     table.update(endpoints)
///     if let lease = try table.choose(at: now) {
///         let outcome = call(endpoints[lease.position])
///         table.finish(lease, outcome, at: later)
///     }
public struct EndpointTable: Sendable {
    struct Entry: Sendable {
        let id: ID
        var endpoint: Endpoint
        var isNear = false
        var inFlight = 0
        var breaker: CircuitBreaker?
        var latency = PeakLatency()

        func takesCalls(at now: MonotonicTime) -> Bool {
            endpoint.weight > 0 && endpoint.isReady && breaker?.admits(at: now) ?? true
        }
    }

    /// Identifies an endpoint across updates.
    private struct EndpointKey: Hashable {
        let id: String
        let address: String

        init(_ endpoint: Endpoint) {
            id = endpoint.id
            address = endpoint.address
        }
    }

    public let configuration: Configuration
    private(set) var entries: [Entry] = []
    private(set) var detector: OutlierDetector<Int>
    private var choice: EndpointChoice
    private var lastNumber = 0

    public init(_ configuration: Configuration = Configuration(), seed: UInt64) {
        self.configuration = configuration
        detector = OutlierDetector(configuration: configuration.outliers ?? OutlierConfiguration())
        choice = EndpointChoice(configuration.balancing, zone: configuration.zone, seed: seed)
    }

    /// The endpoints of the last `update`, in its order.
    public var endpoints: [Endpoint] { entries.map(\.endpoint) }

    /// Replaces the list of endpoints. Those that remain keep their state.
    public mutating func update(_ endpoints: [Endpoint]) {
        var known: [EndpointKey: Entry] = [:]
        for entry in entries { known[EndpointKey(entry.endpoint)] = entry }
        entries = endpoints.map { endpoint in
            var entry = known.removeValue(forKey: EndpointKey(endpoint)) ?? newEntry(endpoint)
            entry.endpoint = endpoint
            entry.isNear = configuration.zone.map { $0.zone == endpoint.zone } ?? false
            return entry
        }
        // Without hosts, the detector ejects none.
        if configuration.outliers != nil { detector.update(entries.lazy.map(\.id.number)) }
        choice.update(endpoints)
    }

    private mutating func newEntry(_ endpoint: Endpoint) -> Entry {
        lastNumber += 1
        let breaker = configuration.breaker.map { CircuitBreaker("breaker of \(endpoint.id)", configuration: $0) }
        return Entry(id: ID(number: lastNumber), endpoint: endpoint, breaker: breaker)
    }

    // MARK: A call

    /// Chooses an endpoint by `configuration.balancing`, among those that are ready, have a weight above 0 and no open
    /// breaker, and are not ejected. One that returns from an ejection is chosen less often at first. If only ejected
    /// ones are left, they are used.
    ///
    /// - Parameters:
    ///   - key: for `Balancing.consistentHash`.
    ///   - tried: endpoints that this call has tried.
    /// - Returns: nil when none is left.
    /// - Throws: a `ResilienceError` with the code `.circuitOpen` if breakers reject all remaining endpoints. It is the
    ///   error of the breaker that will admit a call soonest.
    public mutating func choose(
        for key: Bytes? = nil, besides tried: [ID] = [], at now: MonotonicTime
    ) throws(ResilienceError) -> Lease? {
        try choose(for: key, besides: tried, preferring: [], at: now)
    }

    /// Chooses as `choose(for:besides:at:)` does. Of the endpoints that health and zone leave, those at the `preferred`
    /// positions come first, unless a key decides.
    package mutating func choose(
        for key: Bytes?, besides tried: [ID], preferring preferred: [Int], at now: MonotonicTime
    ) throws(ResilienceError) -> Lease? {
        let position = choice.position(in: entries, detector, for: key, besides: tried, preferring: preferred, at: now)
        if let position { return try begin(position, at: now) }
        if let error = rejection(besides: tried, at: now) { throw error }
        return nil
    }

    /// Returns the owner of `key` on the hash ring, whatever its health. It depends only on the list of endpoints.
    ///
    /// - Returns: nil if no endpoint has a positive weight, or if the balancing is not `Balancing.consistentHash`.
    public func owner(of key: Bytes) -> (id: ID, position: Int)? {
        choice.home(of: key).map { (entries[$0].id, $0) }
    }

    /// Returns a permit for a call to a previously chosen endpoint, even if that is now ejected or not ready.
    ///
    /// - Returns: nil when it is not listed any more.
    /// - Throws: the rejection of its breaker.
    public mutating func lease(_ id: ID, at now: MonotonicTime) throws(ResilienceError) -> Lease? {
        guard let position = entries.firstIndex(where: { $0.id == id }) else { return nil }
        return try begin(position, at: now)
    }

    private mutating func begin(_ position: Int, at now: MonotonicTime) throws(ResilienceError) -> Lease {
        let permit = try entries[position].breaker?.acquire(at: now)
        entries[position].inFlight += 1
        let id = entries[position].id
        return Lease(
            id: id, position: position, started: now, permit: permit,
            outlierPermit: detector.began(id.number, at: now))
    }

    /// Records the outcome of a call that continues, such as a streaming response. Call `finish` with `.ignored` later.
    @discardableResult
    public mutating func record(_ lease: Lease, _ outcome: Outcome, at now: MonotonicTime) -> Change {
        var change = Change()
        let ejections = detector.record(lease.id.number, lease.outlierPermit, outcome.forDetector, at: now)
        for ejection in ejections {
            guard let entry = entries.first(where: { $0.id.number == ejection.host }) else { continue }
            change.ejected.append(
                Ejection(endpoint: entry.endpoint, until: ejection.until, reason: ejection.reason))
        }
        guard let position = position(of: lease) else { return change }
        if let permit = lease.permit {
            change.breaker = entries[position].breaker?.record(permit, outcome.forBreaker, at: now)
        }
        guard configuration.balancing == .lowestLatency else { return change }
        switch outcome {
        case .success: entries[position].latency.observe(now - lease.started, at: now)
        case .failure, .refused, .unreachable: entries[position].latency.failed(at: now)
        case .ignored: break
        }
        return change
    }

    /// Ends a call and records its outcome; call it once for each lease. The latency is the time since the choice.
    @discardableResult
    public mutating func finish(_ lease: Lease, _ outcome: Outcome, at now: MonotonicTime) -> Change {
        if let position = position(of: lease), entries[position].inFlight > 0 { entries[position].inFlight -= 1 }
        return record(lease, outcome, at: now)
    }

    /// Tries the lease's position first, because the list seldom changes.
    private func position(of lease: Lease) -> Int? {
        if entries.indices.contains(lease.position), entries[lease.position].id == lease.id { return lease.position }
        return entries.firstIndex { $0.id == lease.id }
    }
}

extension EndpointTable.Outcome {
    fileprivate var forDetector: OutlierDetector<Int>.Outcome {
        switch self {
        case .success: .success
        case .failure, .refused: .failure
        case .unreachable: .unreachable
        case .ignored: .ignored
        }
    }

    fileprivate var forBreaker: CircuitBreaker.Outcome {
        switch self {
        case .success: .success
        case .failure, .unreachable: .failure
        case .refused, .ignored: .ignored
        }
    }
}
