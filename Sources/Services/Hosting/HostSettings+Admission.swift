import ApusCoordination
public import ApusResilience

extension HostSettings {
    /// The initial configuration of `ServiceHost.policy`, which decides whether a request is served or rejected.
    ///
    /// If `maxWaitingRequests` is 0, the policy lowers its concurrency limit once the latency is twice that of an idle
    /// host. A smaller rise is ignored, because a mix of fast and slow requests can cause it without any overload. The
    /// limit never falls below `minConcurrentRequests`.
    ///
    /// If `maxWaitingRequests` is above 0, the host's `Admission` limits the concurrency and queues the excess
    /// requests. This policy then only limits the rate.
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
        // If the maximum was set below the minimum, lower the minimum too. This does not deserve a warning.
        settings.minConcurrentRequests = min(settings.minConcurrentRequests, settings.maxConcurrentRequests)
        settings.clamp("maxWaitingRequests", \.maxWaitingRequests, into: Self.waitingRequests)
        settings.clamp("maxConnections", \.maxConnections, into: Self.connections)
        settings.clamp("maxBodyBytes", \.maxBodyBytes, into: HostKey.bodyBytes)
        settings.clamp("leaseTTLSeconds", \.leaseTTLSeconds, into: Self.leaseSeconds)
        return settings
    }

    /// The default value of `maxConcurrentRequests` in an `App`.
    ///
    /// This value is also a threshold. Calls from within the same process normally bypass the admission queue. They go
    /// through the queue only if `maxConcurrentRequests` is lower than this value.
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
