import ApusPrimitives

extension ConcurrencyLimit {
    /// When latency is too high, the limit moves towards `limit * gradient`. The gradient is the acceptable latency
    /// divided by the measured latency, but never less than this value.
    private static let minGradient = 0.5
    /// The minimum time between routine probes, as a multiple of `baseline`: 100 × 50 ms = 5 s, for example. A probe
    /// briefly lowers the limit to measure `baseline`, the latency without queueing.
    private static let latenciesBetweenProbes = 100.0
    /// If halving the limit cuts the latency below this fraction of its previous value, requests were queueing.
    private static let improvement = 0.8
    /// The weight of the newest median latency in the moving average that updates `baseline` under light load.
    private static let freshness = 0.3

    /// Adjusts the limit from the latencies collected in `window`, and starts a new window.
    mutating func close(at now: MonotonicTime) {
        let median = window.latencies.quantile(0.5)
        if let median { latency = median }
        if let probe {
            // A probe has lowered the limit temporarily, to measure the latency without queueing (`baseline`).
            endProbe(probe, median, at: now)
        } else if isBusy, let median, window.dropShare == 0, median < targetLatency * 2, estimate * 2 > highest,
            median < targetLatency || (baseline ?? median) * configuration.tolerance < targetLatency
        {
            // Under load, latency is proportional to the limit (Little's law). For example, if `median` is half of
            // `targetLatency`, the limit (`estimate`) can double. The factor is capped at 3.
            let target: Double = estimate * min(targetLatency.seconds / max(median.seconds, 1e-9), 3)
            set(estimate + configuration.smoothing * (target + estimate.squareRoot() - estimate))
        } else if isBusy {
            // Adjust the limit only if there is evidence: a `baseline` to compare the latency with, or dropped
            // requests.
            if baseline != nil || window.dropShare > 0 { move(towards: median) }
            if baseline == nil || isProbeDue(at: now) { beginProbe() }
        } else {
            observe(median, at: now)
        }
        window.restart(at: now, inFlight: inFlight)
    }

    /// Whether requests may have queued during `window`: one was rejected, or at least half of the limit was in use.
    private var isBusy: Bool { window.rejected > 0 || window.peak * 2 >= limit }

    private mutating func move(towards median: Duration?) {
        let drops = window.dropShare
        var gradient = 1.0
        if let median, let baseline {
            let ratio = maxLatency(over: baseline) / max(median.seconds, 1e-9)
            gradient = min(max(ratio, Self.minGradient), 1)
        }
        if gradient < 1 || drops > 0 { isRising = false }
        guard !isRising else { return set(estimate * 2) }
        let target = estimate * gradient * (1 - drops / 2) + estimate.squareRoot() * (1 - drops)
        set(estimate + configuration.smoothing * (target - estimate))
    }

    /// Handles a measurement period with light load. The period's median latency updates `baseline`, the latency
    /// without queueing. The limit falls only if requests were dropped.
    private mutating func observe(_ median: Duration?, at now: MonotonicTime) {
        set(estimate * (1 - configuration.smoothing * window.dropShare / 2))
        guard let median, window.dropShare < 0.5 else { return }
        let old = Double((baseline ?? median).nanoseconds)
        settle(.nanoseconds(Int64(old + Self.freshness * (Double(median.nanoseconds) - old))), at: now)
    }

    private func isProbeDue(at now: MonotonicTime) -> Bool {
        // If the limit has fallen to half of its peak, measure `baseline` again. The callee may simply have become
        // slower, and an outdated `baseline` would keep pushing the limit down.
        if estimate * 2 <= highest { return true }
        // With the limit near its minimum, too few calls run at a time to overload the callee. So if the latency is
        // still far above `baseline`, then `baseline` is probably outdated.
        if limit < configuration.minimumLimit * 2, let latency, let baseline, exceeds(latency, baseline) { return true }
        let rest = (baseline ?? .zero) * Self.latenciesBetweenProbes
        return now - measured >= max(configuration.probeInterval, rest)
    }

    private mutating func beginProbe() {
        probes += 1
        probe = Probe(
            number: probes, limit: max(Int(estimate / 2), configuration.minimumLimit), loaded: latency, last: latency)
    }

    /// Ends a probe. During a probe, the limit is halved to measure the latency without queueing. The measured `median`
    /// normally becomes the new `baseline`. But if the latency is still changing, this method may instead start another
    /// probe, which halves the limit again.
    private mutating func endProbe(_ probe: Probe, _ median: Duration?, at now: MonotonicTime) {
        guard window.dropShare < 0.5, let median, let loaded = probe.loaded, let last = probe.last else {
            // Keep the old `baseline` if at least half of the requests were dropped, or a latency was not measured.
            self.probe = nil
            return settle(baseline, at: now)
        }
        let foundQueue: Bool = median.seconds < last.seconds * Self.improvement
        // At startup, the limit keeps doubling (`isRising`) until latency is too high. Latency below `targetLatency` is
        // never too high, even if requests are queueing. So stop the doubling here if a queue was found.
        if targetLatency > .zero, foundQueue { isRising = false }
        let isUnsettled: Bool = foundQueue || exceeds(median, last)
        let isWellWithinTarget: Bool = median * configuration.tolerance < targetLatency
        // If the latency is still changing, requests may still be queueing. Halve the probe's limit and measure again,
        // unless the latency is already well below the target or the probe's limit is at the minimum.
        if isUnsettled, !isWellWithinTarget, probe.limit > configuration.minimumLimit {
            probes += 1
            let next = max(probe.limit / 2, configuration.minimumLimit)
            self.probe = Probe(number: probes, limit: next, loaded: loaded, last: median)
            return
        }
        self.probe = nil
        let ratio = maxLatency(over: median) / max(loaded.seconds, 1e-9)
        if ratio < 1 { set(estimate * ratio + (estimate * ratio).squareRoot()) }
        settle(median, at: now)
    }

    /// Returns the latency, in seconds, above which the limit is lowered.
    private func maxLatency(over baseline: Duration) -> Double {
        max(configuration.tolerance * baseline.seconds, targetLatency.seconds)
    }

    private func exceeds(_ latency: Duration, _ reference: Duration) -> Bool {
        latency.seconds > reference.seconds * configuration.tolerance
    }

    private mutating func settle(_ baseline: Duration?, at now: MonotonicTime) {
        self.baseline = baseline
        measured = now
        highest = estimate
    }

    mutating func set(_ value: Double) {
        estimate = bounded(value)
        highest = max(highest, estimate)
    }

    func bounded(_ value: Double) -> Double {
        min(max(value, Double(configuration.minimumLimit)), Double(configuration.maximumLimit))
    }
}
