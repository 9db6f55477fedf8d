import ApusPrimitives

/// Builds the errors for rejected calls. They say why the breaker is not closed and, if known, when to retry.
extension CircuitBreaker {
    func rejection(_ verdict: Verdict, wait: Duration) -> ResilienceError {
        let counts = verdict.counts
        let calls: String =
            switch configuration.window {
            case .calls: "the last \(counts.calls) calls"
            case .time: "\(counts.calls) recent calls"
            }
        let what =
            if let duration = verdict.slowerThan {
                "\(counts.slow) of \(calls) took longer than \(DurationText.rounded(duration))"
            } else {
                "\(counts.failures) of \(calls) failed"
            }
        let limit = verdict.threshold * 100
        return ResilienceError(
            code: .circuitOpen,
            message: "open: \(what), the limit is \(limit) %; next probe in \(DurationText.rounded(wait))",
            policy: name,
            retryAfter: wait)
    }

    func rejection(_ probes: Probes, at now: MonotonicTime) -> ResilienceError {
        let ended = probes.ended
        return ResilienceError(
            code: .circuitOpen,
            message: "half-open: \(probes.running) probes are running, "
                + "\(ended.calls - ended.failures) succeeded and \(ended.failures) failed of \(probes.limit)",
            policy: name, retryAfter: probes.timeUntilSlot(at: now))
    }

    func forcedOpenRejection() -> ResilienceError {
        ResilienceError(code: .circuitOpen, message: "forced open manually", policy: name)
    }
}
