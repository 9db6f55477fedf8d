import ApusPrimitives

extension ConcurrencyLimit {
    /// The smallest factor by which one window can multiply the limit, before smoothing.
    private static let steepest = 0.5
    /// The minimum time between periodic latency probes, as a multiple of `baseline`. Each probe halves the limit.
    private static let latenciesBetweenProbes = 100.0
    /// If a probe lowers the latency below this fraction of its previous value, the next probe halves the limit again.
    private static let improvement = 0.8
    /// The weight of a new sample when the baseline is measured without a probe.
    private static let freshness = 0.3

    /// Closes a full sample window, and either adjusts the limit or ends the running latency probe.
    mutating func close(at now: MonotonicTime) {
        let median = window.latencies.quantile(0.5)
        if let median { latency = median }
        if let probe {
            endProbe(probe, median, at: now)
        } else if isBusy, let median, window.dropShare == 0, median < targetLatency * 2, estimate * 2 > highest,
            median < targetLatency || (baseline ?? median) * configuration.tolerance < targetLatency
        {
            // By Little's law, this many requests end within the target at the current throughput.
            let target: Double = estimate * min(targetLatency.seconds / max(median.seconds, 1e-9), 3)
            set(estimate + configuration.smoothing * (target + estimate.squareRoot() - estimate))
        } else if isBusy {
            // Without a `baseline`, the latency may include queueing, so only dropped requests can move the limit.
            if baseline != nil || window.dropShare > 0 { move(towards: median) }
            if baseline == nil || isProbeDue(at: now) { beginProbe() }
        } else {
            observe(median, at: now)
        }
        window.restart(at: now, inFlight: inFlight)
    }

    /// Whether the window rejected a request or used half of the limit. If not, its latencies include no queueing.
    private var isBusy: Bool { window.rejected > 0 || window.peak * 2 >= limit }

    private mutating func move(towards median: Duration?) {
        let drops = window.dropShare
        var gradient = 1.0
        if let median, let baseline {
            let ratio = maxLatency(over: baseline) / max(median.seconds, 1e-9)
            gradient = min(max(ratio, Self.steepest), 1)
        }
        if gradient < 1 || drops > 0 { isRising = false }
        guard !isRising else { return set(estimate * 2) }
        let target = estimate * gradient * (1 - drops / 2) + estimate.squareRoot() * (1 - drops)
        set(estimate + configuration.smoothing * (target - estimate))
    }

    /// Handles a window with spare capacity: updates `baseline`, and lowers the limit only for dropped requests.
    private mutating func observe(_ median: Duration?, at now: MonotonicTime) {
        set(estimate * (1 - configuration.smoothing * window.dropShare / 2))
        guard let median, window.dropShare < 0.5 else { return }
        let old = Double((baseline ?? median).nanoseconds)
        settle(.nanoseconds(Int64(old + Self.freshness * (Double(median.nanoseconds) - old))), at: now)
    }

    private func isProbeDue(at now: MonotonicTime) -> Bool {
        // If the limit has halved, the callee may have become slower, and the old `baseline` would keep the limit low.
        if estimate * 2 <= highest { return true }
        // A baseline that is too low by chance would pin the limit at its minimum, where a probe costs little.
        if limit < configuration.minimumLimit * 2, let latency, let baseline, exceeds(latency, baseline) { return true }
        let rest = (baseline ?? .zero) * Self.latenciesBetweenProbes
        return now - measured >= max(configuration.probeInterval, rest)
    }

    private mutating func beginProbe() {
        probes += 1
        probe = Probe(
            number: probes, limit: max(Int(estimate / 2), configuration.minimumLimit), loaded: latency, last: latency)
    }

    private mutating func endProbe(_ probe: Probe, _ median: Duration?, at now: MonotonicTime) {
        guard window.dropShare < 0.5, let median, let loaded = probe.loaded, let last = probe.last else {
            // Without responses there is no latency to measure, so try again later.
            self.probe = nil
            return settle(baseline, at: now)
        }
        // The probe lowered the latency, so requests were queueing. Doubling the limit would only lengthen the queue.
        if targetLatency > .zero, median.seconds < last.seconds * Self.improvement { isRising = false }
        // If the latency fell, there was a queue, and half of it may be left. If it rose, the queue was still growing.
        let mayQueue = median.seconds < last.seconds * Self.improvement || exceeds(median, last)
        // A still lower baseline would not change `maxLatency`, so measuring it would only cost throughput.
        if mayQueue, probe.limit > configuration.minimumLimit, median * configuration.tolerance >= targetLatency {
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
