import ApusCoordination
public import ApusResilience

extension HostSettings {
    /// The initial configuration of the host's admission policy.
    ///
    /// Services handle fast and slow requests side by side, so latency may double before the concurrency limit falls.
    /// It never falls below `minConcurrentRequests`. With `maxWaitingRequests`, this policy has only the rate limit,
    /// and the host limits concurrency in the queues that follow it.
    public var admission: ResiliencePolicy.Configuration {
        let settings = clamped
        guard settings.maxWaitingRequests == 0 else { return ResiliencePolicy.Configuration(rateLimit: rateLimit) }
        return ResiliencePolicy.Configuration(
            rateLimit: rateLimit,
            loadShedding: ConcurrencyLimit.Configuration(
                initialLimit: settings.maxConcurrentRequests, minimumLimit: settings.minConcurrentRequests,
                maximumLimit: settings.maxConcurrentRequests, tolerance: 2))
    }

    /// The settings with each limit clamped to its valid range, and an entry in `warnings` for each that changed.
    var clamped: HostSettings {
        var settings = self
        settings.clamp("maxConcurrentRequests", \.maxConcurrentRequests, into: HostKey.concurrency)
        settings.clamp("minConcurrentRequests", \.minConcurrentRequests, into: HostKey.concurrency)
        // Lowering only the maximum also lowers the minimum, without a warning.
        settings.minConcurrentRequests = min(settings.minConcurrentRequests, settings.maxConcurrentRequests)
        settings.clamp("maxWaitingRequests", \.maxWaitingRequests, into: Self.waitingRequests)
        settings.clamp("maxConnections", \.maxConnections, into: Self.connections)
        settings.clamp("maxBodyBytes", \.maxBodyBytes, into: HostKey.bodyBytes)
        settings.clamp("leaseTTLSeconds", \.leaseTTLSeconds, into: Self.leaseSeconds)
        return settings
    }

    /// The default of `maxConcurrentRequests` in an `App`. With this limit or a higher one, in-process calls do not
    /// count against the limit, because they are part of requests that were already admitted.
    package static let applicationConcurrency: Int = 1_024
    static let waitingRequests: ClosedRange<Int> = 0...1_000_000
    static let connections = 1...1_000_000
    static let leaseSeconds: ClosedRange<Int64> = 1...86_400

    private mutating func clamp<Number: FixedWidthInteger>(
        _ name: String, _ path: WritableKeyPath<HostSettings, Number>, into range: ClosedRange<Number>
    ) {
        let given = self[keyPath: path]
        guard !range.contains(given) else { return }
        let moved = min(max(given, range.lowerBound), range.upperBound)
        self[keyPath: path] = moved
        warnings.append("\(name): \(given) is out of range, using \(moved)")
    }
}
